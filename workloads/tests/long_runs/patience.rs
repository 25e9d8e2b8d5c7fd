//! The wait before an accusation, at its real length. All other tests shorten it, or run on virtual time.

use crate::support::folder::Folder;
use crate::support::program::without_python;

#[test]
#[ignore = "waits 70 s; run by .ci/nightly"]
fn loss_is_reported_only_after_the_long_wait() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let flags =
        "-w g-set --nodes 1 --faults none --time-limit 3s --rate 100 --deadline 20s --seed 1 --out out";
    let run = dir.run(&format!("run --program @broken_node.py {flags} -- element-lost")).exits(1);
    let run = run.says("lost-element").says("waiting up to").says("--final-reads");
    let seconds = dir.results("out", &run)["run"]["duration_s"].as_f64();
    assert!(seconds > Some(70.0), "{}", run.text);
}
