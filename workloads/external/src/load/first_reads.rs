//! Reads before the load, which show whether the store is empty. Values of an earlier run would look like anomalies, and
//! may still be needed.

use super::completion::judge;
use crate::model::Model;
use crate::protocol::calls::{HARNESS, Response};
use crate::transport::network::Network;
use crate::workload::Request;
use checker::history::event::{Event, Header, What};
use checker::{History, Options};
use futures_util::future::join_all;
use serde_json::Value;
use std::time::Duration;

/// Maximum number of reads.
const READS_MAX: usize = 5;

/// Describes the data of a store that is not empty, as far as some reads of the first node show.
pub(crate) async fn find_data(
    network: &Network,
    node: &str,
    mut reads: Vec<Request>,
    model: Option<&Model>,
    limit: Duration,
) -> Option<String> {
    // These requests are not recorded.
    reads.retain(|read| read.read_only || model.is_none());
    let responses =
        join_all(reads.iter().take(READS_MAX).map(|read| network.ask(HARNESS, node, &read.body, limit)))
            .await;
    if let Some(model) = model
        && reads.iter().any(|read| read.is_verbatim)
    {
        let sentence = refusal(model, reads, responses)?;
        return Some(format!(
            "the model refuses its first answers; begin with an empty store, or correct the model or the adapter: {sentence}"
        ));
    }
    for (request, response) in reads.into_iter().zip(responses) {
        // Missing and malformed answers are found out by the load. An empty set may be null here, as Go writes it.
        let Some(Response::Body(answer)) = response else { continue };
        let found = (request.result)(&request, &answer).unwrap_or_default();
        // Only a counter has a number without a key.
        let is_empty_counter = request.key.is_none() && found == 0;
        if holds_data(&found) && !is_empty_counter {
            return Some(format!(
                "{} found {found}; begin with an empty one, in which a key has no value until it is written",
                Value::from(request.body)
            ));
        }
    }
    None
}

/// Only the model knows the answers of an empty store.
fn refusal(model: &Model, reads: Vec<Request>, responses: Vec<Option<Response>>) -> Option<String> {
    let events = reads.into_iter().zip(responses).flat_map(|(read, response)| {
        let completion = judge(&read, response.as_ref()).0.into_event(0, read.f, read.key.clone());
        [
            What::Invoke { p: 0, node: None, f: read.f.to_owned(), key: read.key, value: read.value.into() },
            completion,
        ]
    });
    let header = Header { clock: "position".to_owned(), ..Header::new(Model::NAME, "") };
    let history = History::new(header, (0..).zip(events).map(|(i, what)| Event { i, t: 0, what }));
    Some(model.check(&history, &Options::default()).verdict.anomalies().first()?.sentence.clone())
}

/// Returns whether the result of a read shows a value.
pub(crate) fn holds_data(found: &Value) -> bool {
    match found {
        Value::Null => false,
        // The steps of a transaction.
        Value::Array(all) if all.iter().any(|step| step[0] == "r") => {
            all.iter().any(|step| holds_data(&step[2]))
        }
        Value::Array(all) => !all.is_empty(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn absent_keys_and_empty_lists_are_no_data() {
        for empty in [json!(null), json!([]), json!([["r", 1, null], ["r", 2, []]])] {
            assert!(!holds_data(&empty), "{empty}");
        }
        for data in [json!(7), json!(0), json!("x"), json!([1]), json!([["r", 1, null], ["r", 2, [5]]])] {
            assert!(holds_data(&data), "{data}");
        }
    }
}
