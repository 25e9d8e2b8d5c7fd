//! The operations that a test sends with its own client, and the evidence that they must give.
//!
//! No workload reads the store back then. So a verdict needs the test's own reads of all that it wrote, after the last fault.

use super::outcome::Miss;
use crate::Completion;
use checker::history::event::{OpError, What};
use checker::history::recorder::Recorder;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const KEYS_SHOWN: usize = 5;

pub(super) struct OwnClient {
    recorder: Arc<Recorder>,
    /// By their id, which is also their process.
    open: BTreeMap<u64, Invoked>,
    invoked: u64,
    /// For each object that was written and not read since, the number of operations that were invoked before a read counts.
    unread: BTreeMap<String, u64>,
    written: BTreeSet<String>,
    /// The objects whose values are from before the last fault. `None` if there was none, or one of them was read since.
    survivors: Option<BTreeSet<String>>,
}

struct Invoked {
    f: String,
    key: Option<String>,
    value: Value,
}

impl Invoked {
    /// Each object that it touches, and whether it only reads that.
    fn objects(&self) -> Vec<(String, bool)> {
        match self.value.as_array() {
            Some(steps) if self.f == "txn" => {
                steps.iter().map(|step| (step[1].to_string(), step[0] == "r")).collect()
            }
            _ => vec![(self.key.clone().unwrap_or_default(), self.f == "read")],
        }
    }
}

impl OwnClient {
    pub(super) fn new(recorder: Arc<Recorder>) -> OwnClient {
        OwnClient {
            recorder,
            open: BTreeMap::new(),
            invoked: 0,
            unread: BTreeMap::new(),
            written: BTreeSet::new(),
            survivors: None,
        }
    }

    /// Returns the id of the operation.
    pub(super) fn invoke(
        &mut self,
        f: &str,
        key: Option<&str>,
        value: &Value,
        node: Option<&str>,
    ) -> Result<u64, Miss> {
        let id = self.invoked;
        let invoked = Invoked { f: f.to_owned(), key: key.map(str::to_owned), value: value.clone() };
        let node = node.map(str::to_owned);
        self.recorder.append(What::Invoke {
            p: id,
            node,
            f: f.to_owned(),
            key: invoked.key.clone(),
            value: value.clone().into(),
        })?;
        self.open.insert(id, invoked);
        self.invoked += 1;
        Ok(id)
    }

    pub(super) fn is_open(&self, id: u64) -> bool {
        self.open.contains_key(&id)
    }

    pub(super) fn complete(&mut self, id: u64, mut completion: Completion) -> Result<(), Miss> {
        let invoked = self.open.remove(&id);
        let invoked =
            invoked.ok_or_else(|| Miss::Unreached(format!("no operation with the id {id} is open")))?;
        if invoked.f == "cas"
            && let Completion::Ok(swapped @ Value::Null, _) = &mut completion
        {
            *swapped = true.into();
        }
        for (object, is_read) in invoked.objects() {
            match &completion {
                Completion::Ok(..) if is_read => {
                    if self.unread.get(&object).is_some_and(|since| id >= *since) {
                        self.unread.remove(&object);
                        self.survivors.take_if(|objects| objects.contains(&object));
                    }
                }
                Completion::Ok(..) => {
                    if invoked.f == "write"
                        && let Some(objects) = &mut self.survivors
                    {
                        objects.remove(&object);
                    }
                    self.unread.insert(object.clone(), self.invoked);
                    self.written.insert(object);
                }
                Completion::Fail(_) | Completion::Info(_) => {}
            }
        }
        self.recorder.append(completion.into_event(id, &invoked.f, invoked.key))?;
        Ok(())
    }

    /// Earlier reads say nothing about what a fault has done.
    pub(super) fn on_fault(&mut self) {
        self.unread = self.written.iter().map(|object| (object.clone(), self.invoked)).collect();
        self.survivors = Some(self.written.clone());
    }

    /// Ends the open operations with an unknown outcome, and returns the missing evidence.
    pub(super) fn finish(&mut self) -> Result<Option<String>, Miss> {
        while let Some(&id) = self.open.keys().next() {
            self.complete(
                id,
                Completion::Info(OpError { kind: "lost".to_owned(), text: "the test has ended".to_owned() }),
            )?;
        }
        if self.written.is_empty() {
            return Ok(Some("the test has recorded no successful write".to_owned()));
        }
        let shown: Vec<String> = self.unread.keys().take(KEYS_SHOWN).map(|key| format!("`{key}`")).collect();
        if !shown.is_empty() {
            return Ok(Some(format!(
                "the test has not read {} since its last write and the end of the last fault; heal, and then read all that it wrote",
                shown.join(", ")
            )));
        }
        let lack = "the test has read no value from before the end of the last fault; read one before a write replaces it";
        Ok(self.survivors.is_some().then(|| lack.to_owned()))
    }
}
