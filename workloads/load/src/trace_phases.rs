//! The start and the end of a load's history: a write and a final read of every recorded key.

use super::drive::Plan;
use super::endpoint::Endpoint;
use super::http2::{Answer, Failure};
use super::stamp::Stamp;
use super::trace::{Act, Trace};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::{PutRequest, RangeRequest};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Request, Status};

const CLIENTS: u64 = 32;
/// Time limit for one key, including retries.
const KEY_LIMIT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TracePhase {
    Write,
    Read,
}

impl Trace {
    /// Writes every recorded key, so that no read finds an unknown value.
    ///
    /// # Errors
    /// A text for the user.
    pub async fn write_initial_values(self: &Arc<Trace>, plan: &Plan) -> Result<(), String> {
        self.for_each_key(plan, TracePhase::Write).await
    }

    /// Reads every recorded key after the load and its faults.
    ///
    /// # Errors
    /// A text for the user.
    pub async fn read_final_values(self: &Arc<Trace>, plan: &Plan) -> Result<(), String> {
        self.for_each_key(plan, TracePhase::Read).await
    }

    async fn for_each_key(self: &Arc<Trace>, plan: &Plan, end: TracePhase) -> Result<(), String> {
        let mut clients = JoinSet::new();
        for (number, endpoint) in (0..CLIENTS).zip(plan.endpoints.iter().cycle()) {
            let client = Client {
                trace: Arc::clone(self),
                endpoint: endpoint.clone(),
                channel: endpoint.channel()?,
                deadline: plan.deadline,
                value_bytes: plan.workload.values.min().max(Stamp::BYTES),
                process: self.process(),
            };
            let keys = self.part.own_keys().skip(number as usize).step_by(CLIENTS as usize).map(|key| {
                let mut name = Vec::new();
                plan.workload.write_key(key, &mut name);
                String::from_utf8_lossy(&name).into_owned()
            });
            clients.spawn(client.run(keys.collect(), end));
        }
        while let Some(ended) = clients.join_next().await {
            ended.map_err(|error| error.to_string())??;
        }
        Ok(())
    }
}

struct Client {
    trace: Arc<Trace>,
    endpoint: Endpoint,
    channel: Channel,
    deadline: Duration,
    value_bytes: usize,
    process: u64,
}

impl Client {
    async fn run(mut self, keys: Vec<String>, end: TracePhase) -> Result<(), String> {
        for key in keys {
            let until = Instant::now() + KEY_LIMIT;
            // Each attempt is an operation of its own.
            while let Err(error) = self.attempt(&key, end).await {
                if Instant::now() >= until {
                    let url = &self.endpoint.url;
                    return Err(format!("{url}: {key} can be neither written nor read: {error}"));
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }

    async fn attempt(&mut self, key: &str, end: TracePhase) -> Result<(), String> {
        let act = match end {
            TracePhase::Write => Act::Write(self.trace.value()),
            TracePhase::Read => Act::Read { serializable: false },
        };
        self.trace.invoke(self.process, &self.endpoint.url, key, act);
        let call = async {
            match act {
                Act::Write(tag) => self.put(key, tag).await,
                Act::Read { .. } => self.get(key).await,
            }
        };
        let (outcome, error) = match tokio::time::timeout(self.deadline, call).await {
            Err(_) => (Err(Failure::Deadline), "no answer in time".to_owned()),
            Ok(Err(status)) => {
                let code = u32::try_from(i32::from(status.code())).unwrap_or(2);
                (Err(Failure::Status(code)), status.to_string())
            }
            Ok(Ok(answer)) => (Ok(answer), String::new()),
        };
        if !self.trace.complete(self.process, key, act, &outcome) {
            self.process = self.trace.process();
        }
        outcome.map(drop).map_err(|_| error)
    }

    async fn put(&self, key: &str, tag: u64) -> Result<Answer, Status> {
        let mut value = vec![b'x'; self.value_bytes];
        Stamp { due_ns: 0, sent_ns: 0, tag }.write(&mut value);
        let put = PutRequest { key: key.to_owned().into(), value: value.into(), ..PutRequest::default() };
        let mut request = Request::new(put);
        self.endpoint.authorize(request.metadata_mut()).map_err(Status::internal)?;
        let answer = KvClient::new(self.channel.clone()).put(request).await?.into_inner();
        let revision = answer.header.map_or(0, |header| header.revision);
        Ok(Answer { revision, ..Answer::default() })
    }

    async fn get(&self, key: &str) -> Result<Answer, Status> {
        let mut request =
            Request::new(RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() });
        self.endpoint.authorize(request.metadata_mut()).map_err(Status::internal)?;
        let mut client = KvClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        let answer = client.range(request).await?.into_inner();
        let revision = answer.header.map_or(0, |header| header.revision);
        let kv = answer.kvs.first();
        let tag = kv.and_then(|kv| Stamp::read(&kv.value)).map_or(0, |stamp| stamp.tag);
        let mod_revision = kv.map_or(0, |kv| kv.mod_revision);
        Ok(Answer { revision, tag, mod_revision, ..Answer::default() })
    }
}
