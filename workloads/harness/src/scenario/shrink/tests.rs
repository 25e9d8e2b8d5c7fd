use super::*;
use crate::scenario::{Await, Break, Request, Step};
use cluster::faults::Fault;

fn text(steps: &[Step]) -> String {
    steps.iter().map(Step::to_string).collect()
}

#[test]
fn removal_stays_within_the_promise() {
    let steps = [
        Break::kill("n1").named("a").into(),
        Step::start("a"),
        Step::recovery(),
        Break::pause("n2").into(),
        Step::resume("n2"),
        Step::recovery(),
    ];
    let rest = |removed: usize, is_repeated| without(&steps, &|at| at == removed, is_repeated);
    assert_eq!(rest(0, false).unwrap(), steps[2..], "the start goes with its kill");
    assert_eq!(rest(1, false), None, "the faults would overlap");
    assert_eq!(rest(2, false), None, "the store would not recover between them");
    assert_eq!(rest(5, false).unwrap(), steps[..5]);
    assert_eq!(rest(5, true), None);
}

#[test]
fn only_the_majority_must_answer() {
    let cut = Step::from(Break::isolate("leader").named("a"));
    let versions = |step: Step| simpler(&[cut.clone(), step], 1).concat();
    assert!(text(&versions(Step::sleep_ms(900))).contains(r#"to = ["any", "!a"], until = "ok""#));
    assert_eq!(versions(Request::write("a").into()), []);
    let two_down = [cut, Break::kill("n2").into(), Step::sleep_ms(900)];
    assert!(simpler(&two_down, 2).is_empty());
}

#[test]
fn three_nodes_keep_one_of_each_side() {
    let members = ["n1", "n2", "n3", "n4", "n5"].map(String::from);
    let steps = [
        Await::leader().named("a").other("a2").other("b").into(),
        Break::cut(["a", "a2"], "b").named("unused").into(),
        Request::write(["!n5", "!n4"]).key("k17").into(),
    ];
    let expected = [
        Await::leader().named("a").other("b").into(),
        Break::cut("a", "b").into(),
        Request::write("!n1").key("x").into(),
    ];
    assert_eq!(with_plain_names(&on_three_nodes(&steps, &members)), expected);
}

#[test]
fn victim_of_a_removed_fault_gets_a_stand_in() {
    let steps = [
        Break::pause("any").named("a").into(),
        Request::write(["any", "!a"]).into(),
        Step::resume("a"),
        Break::kill("a").named("b").into(),
        Step::start("b"),
    ];
    let rest = without_faults(&steps, &|fault| fault.to_string() == "pause-one", false, "n1").unwrap();
    assert_eq!(
        rest,
        [Request::write(["any", "!n1"]).into(), Break::kill("n1").named("b").into(), Step::start("b")]
    );
}

#[test]
fn milder_fault_hits_the_same_node_and_gets_its_own_end() {
    let steps = [
        Break::pause("a").into(),
        Step::resume("a"),
        Break::fault(Fault::POWER_LOSS, Some("b".into()), Some(7)).for_ms(10).into(),
        Break::fault(Fault::POWER_LOSS_ALL, None, None).for_ms(10).into(),
        Break::pause("all").into(),
        Step::resume("all"),
    ];
    let expected = [
        Break::isolate("a").into(),
        Step::heal("a"),
        Break::kill("b").for_ms(10).into(),
        Break::kill("any").for_ms(10).into(),
        Break::pause("all").into(),
        Step::resume("all"),
    ];
    assert_eq!(with_milder_faults(&steps, &|fault| fault.milder().first().copied()).unwrap(), expected);
}
