//! Turns the requests of workloads and the operations of benches into the user's HTTP requests.

use super::connection::{Connection, Response};
use super::message::Field;
use super::pointer::{as_written, find, integer};
use super::route::Route;
use super::{Service, workload};
use crate::driver::{Client, Operation};
use crate::error::{Error, ErrorKind};
use crate::request::Request;
use async_trait::async_trait;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The values of placeholders, by name.
pub(super) type Fields<'a> = [(&'a str, Field<'a>)];

pub(super) struct HttpClient {
    pub service: Arc<Service>,
    pub connection: Connection,
}

impl Service {
    pub(super) fn needed_route(&self, name: &str) -> Result<&Route, Error> {
        self.route(name).ok_or_else(|| {
            let text = match workload::fields(name) {
                Some(_) => format!("the workload needs a table [requests.{name}] in the system file"),
                None => format!("the driver `http` has no request `{name}`; choose another --workload"),
            };
            Error::new(ErrorKind::Unsupported, text)
        })
    }
}

impl Route {
    /// The values of the placeholders in the order of their slots.
    fn bind<'a>(
        &self,
        fields: &Fields<'a>,
        used: impl Iterator<Item = usize>,
    ) -> Result<Vec<Field<'a>>, Error> {
        let mut bound = vec![Field::Integer(0); self.placeholders.len()];
        for slot in used {
            let name = &self.placeholders[slot];
            let (_, field) = fields.iter().find(|(known, _)| known == name).ok_or_else(|| {
                let text = format!("[requests.{}]: this workload has no `${{{name}}}` for it", self.name);
                Error::new(ErrorKind::Unsupported, text)
            })?;
            bound[slot] = *field;
        }
        Ok(bound)
    }

    /// The pointer of `result`. Without that key, it takes the whole answer.
    pub(super) fn pointer(&self, fields: &Fields<'_>) -> Result<String, Error> {
        let Some(pointer) = &self.result else { return Ok(String::new()) };
        let bound = self.bind(fields, pointer.0.slots())?;
        Ok(pointer.text(&|slot| bound[slot]))
    }

    pub(super) fn result(&self, response: &Response, fields: &Fields<'_>) -> Result<Value, Error> {
        let pointer = self.pointer(fields)?;
        find(&response.json()?, &pointer).ok_or_else(|| self.lacks(response, &pointer))
    }

    pub(super) fn lacks(&self, response: &Response, pointer: &str) -> Error {
        let cause = format!("the answer has nothing at {pointer}, the `result` of [requests.{}]", self.name);
        response.error(ErrorKind::Unknown, &cause)
    }
}

impl HttpClient {
    /// Sends a request of a workload once, and returns its response if it has succeeded.
    pub(super) async fn ask(&mut self, route: &Route, fields: &Fields<'_>) -> Result<&Response, Error> {
        let unique = ("unique", Field::Integer(self.service.unique.fetch_add(1, Ordering::Relaxed)));
        let bound = route.bind(&[fields, &[unique]].concat(), route.slots())?;
        self.connection.reopen_if_closed().await?;
        self.connection.write(route, &|slot| bound[slot]);
        self.connection
            .exchange(route, route.result.is_some() || workload::answer_field(&route.name).is_some())
            .await?;
        route.outcomes.judge(&self.connection.response)?;
        Ok(&self.connection.response)
    }

    /// Does an operation of a bench with a request of `lin-kv`.
    async fn on_record(
        &mut self,
        name: &str,
        key: u64,
        values: &[(&str, &str)],
        found: &mut Vec<u8>,
    ) -> Result<usize, Error> {
        let service = Arc::clone(&self.service);
        let route = service.needed_route(name)?;
        let mut fields = vec![("key", Field::Integer(service.first_key.wrapping_add_unsigned(key)))];
        fields.extend(
            values
                .iter()
                .map(|(name, text)| (*name, integer(text).map_or(Field::Text(text), Field::Integer))),
        );
        let response = self.ask(route, &fields).await?;
        if name == "read" {
            match route.result(response, &fields)? {
                Value::Null => return Err(response.error(ErrorKind::NotFound, "")),
                Value::String(text) => found.extend(text.bytes()),
                other => found.extend(as_written(other).to_string().bytes()),
            }
        }
        Ok(response.bytes)
    }
}

#[async_trait]
impl Client for HttpClient {
    fn is_usable(&mut self) -> bool {
        self.connection.is_usable()
    }

    async fn request(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let service = Arc::clone(&self.service);
        let route = service.needed_route(request.kind())?;
        match request.kind() {
            "transfer" => return self.transfer(route, request).await.map(|()| Value::Null),
            "balances" => return Ok(json!({ "balances": self.balances(route, request).await? })),
            _ => {}
        }
        let fields = request.0.as_object().into_iter().flatten().map(|(name, value)| {
            match (&**name, value.as_i64()) {
                ("key", Some(key)) => ("key", Field::Integer(service.first_key + key)),
                (name, _) => (name, Field::Json(value)),
            }
        });
        let fields: Vec<_> = fields.collect();
        match (self.ask(route, &fields).await, workload::answer_field(&route.name)) {
            // Two ids are the same only if the service has written them alike.
            (Ok(response), Some("id")) => Ok(json!({ "id": route.result(response, &fields)? })),
            (Ok(response), Some(field)) => Ok(json!({ field: as_written(route.result(response, &fields)?) })),
            (Ok(_), None) => Ok(Value::Null),
            // A set, a counter or a queue is empty until its first write.
            (Err(error), Some(field @ ("value" | "element")))
                if error.kind == ErrorKind::NotFound && (field == "element" || !request.has("key")) =>
            {
                Ok(json!({ field: null }))
            }
            (Err(error), _) => Err(error),
        }
    }

    async fn execute(&mut self, operation: Operation<'_>, found: &mut Vec<u8>) -> Result<usize, Error> {
        // The boxes keep the future of a named request small.
        match operation {
            Operation::Named { index, arguments } => {
                let route = &self.service.routes[index];
                self.connection.write(route, &|slot| arguments[slot].into());
                self.connection.exchange(route, false).await?;
                route.outcomes.judge(&self.connection.response)?;
                Ok(self.connection.response.bytes)
            }
            Operation::Get { key } => Box::pin(self.on_record("read", key, &[], found)).await,
            Operation::Put { key, value } => {
                Box::pin(self.on_record("write", key, &[("value", value)], found)).await
            }
            Operation::Cas { key, from, to } => {
                Box::pin(self.on_record("cas", key, &[("from", from), ("to", to)], found)).await
            }
            Operation::Delete { .. } | Operation::Scan { .. } => Err(Error::new(
                ErrorKind::Unsupported,
                "the driver `http` neither deletes nor scans; write such a request as a table [requests.NAME]",
            )),
        }
    }
}
