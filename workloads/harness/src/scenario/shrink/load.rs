//! Puts a few requests in the place of a background load.

use crate::scenario::nodes::ALL;
use crate::scenario::step::{Request, Step};

/// A shorter sleep belongs to the faults around it, in ms.
const SLEEP_MIN_MS: u64 = 100;
/// Some of the nodes cannot answer, and the steps should not wait long for them.
const DEADLINE_MS: u64 = 300;
/// Requests to each node: concurrent ones, and those that lead to a rare event such as a snapshot.
const FEW: u64 = 4;
const MANY: u64 = 40;

/// Adds requests that are open during each event and sleep, and a write and a read through each node after a sleep. With `has_registers`,
/// these are of one key.
pub fn with_requests(steps: &[Step], has_registers: bool) -> Vec<Step> {
    let request = |kind| {
        let request = Request::new(kind, ALL);
        if has_registers { request.key("x") } else { request }
    };
    let mut all = Vec::new();
    for step in steps {
        match step {
            Step::Await(_) => all.extend([request("write").count(MANY).left_open().into(), step.clone()]),
            Step::Sleep(time) if time.most >= SLEEP_MIN_MS => {
                all.extend([Request::new("any", ALL).count(FEW).left_open().into(), step.clone()]);
                all.extend(
                    ["write", "read"].map(|kind| request(kind).burst().deadline_ms(DEADLINE_MS).into()),
                );
            }
            _ => all.push(step.clone()),
        }
    }
    all
}
