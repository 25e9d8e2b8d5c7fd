//! Histories of our own runs that were difficult to judge, reduced to the difficult part.

use std::assert_matches;
use std::path::Path;
use std::time::Duration;

use checker::history::import::file;
use checker::{Options, Verdict, check};

/// All members were paused while 240 writes to ten keys were in flight, most of them conditional. The creators of 195
/// consecutive revisions got no response: each member continued with its queued requests, one member after the other.
#[test]
fn in_flight_writes_during_a_full_pause_are_ordered() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/judges/recorded/all-paused.jsonl.gz");
    let (_, history) = file::read(&path).expect("a history");
    let options = Options { time_limit: Duration::from_secs(60), ..Options::default() };
    let results = check(&history, &options).results;
    let linearizable = results.iter().find(|result| result.check == "linearizable").expect("the check");
    assert_matches!(linearizable.verdict, Verdict::Valid);
}
