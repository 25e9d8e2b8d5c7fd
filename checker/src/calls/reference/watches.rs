//! The Watch service, for watches that begin now: their ids, their ends, and which of them gets which event.

use super::state::{Input, OpenWatch, Outcome, Span, State, refuse};
use crate::calls::json::{list, signed};
use crate::calls::pattern::{between, unordered};
use crate::calls::refusal::Refusal;
use serde_json::json;

/// The id in a response that concerns all watches of a stream.
const ALL_WATCHES: i64 = -1;

impl State {
    pub(super) fn watch_call(&mut self, input: Input<'_>) -> Outcome {
        let request = &input.call.request;
        if let Some(create) = request.get("create_request") {
            let (span, asked) = (Span::of(create), signed(&create["watch_id"]));
            let is_taken = |id| input.call.on_stream && self.watches.contains_key(&id);
            refuse([
                (span.is_empty(), Refusal::EmptyWatch),
                (asked != 0 && is_taken(asked), Refusal::DuplicateWatch),
            ])?;
            let id = if asked == 0 { signed(&input.call.answer()["watch_id"]) } else { asked };
            // The store may choose any free id.
            let right = match self.watches.keys().next_back() {
                Some(last) if is_taken(id) => between(last + 1, i64::MAX),
                _ => id.max(0).into(),
            };
            if input.call.on_stream {
                let filters = list(&create["filters"]).to_vec();
                self.watches.insert(id, OpenWatch { span, filters, events: Vec::new() });
            }
            return Ok(json!({ "created": true, "watch_id": right }));
        }
        if let Some(cancel) = request.get("cancel_request") {
            self.watches.remove(&signed(&cancel["watch_id"])).ok_or(Vec::new())?;
            return Ok(json!({ "canceled": true, "watch_id": cancel["watch_id"] }));
        }
        let with_events = self.watches.iter_mut().filter(|(_, watch)| !watch.events.is_empty());
        let delivered = with_events
            .map(|(id, watch)| json!({ "watch_id": id, "events": std::mem::take(&mut watch.events) }));
        Ok(json!({ "watch_id": ALL_WATCHES, "delivered": unordered(delivered) }))
    }
}
