//! Writes a step as an inline table of TOML, without the fields that have their defaults. [`Step::parse`] reads it back.

use super::demand::{Demand, Force};
use super::fields::Span;
use super::nodes::{Binding, Nodes};
use super::parse::{EVERY, WITHIN};
use super::step::{Activity, Await, Break, Damage, Ending, Pace, Request, SHORT_FORMS, Step};
use crate::Completion;
use cluster::events::Event;
use cluster::faults::Fault;
use cluster::testbed::gate::{Handling, Pattern, Point};
use evidence::duration;
use serde_json::Value;
use std::fmt;
use std::time::Duration;

/// The fields of a step, with the verb first.
#[derive(Default)]
struct Table(Vec<(&'static str, Value)>);

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::default();
        table.step(self);
        f.write_str(&inline_table(table.0.iter().map(|(key, value)| (*key, value))))
    }
}

/// A value as TOML on one line. TOML has no null, which only the steps of a test can have.
pub fn toml_text(value: &Value) -> String {
    match value {
        Value::Array(all) => format!("[{}]", all.iter().map(toml_text).collect::<Vec<_>>().join(", ")),
        Value::Object(table) => inline_table(table.iter().map(|(key, value)| (&**key, value))),
        // The strings of JSON are those of TOML, except that TOML forbids a raw DEL.
        scalar => scalar.to_string().replace('\x7f', "\\u007f"),
    }
}

fn inline_table<'a>(entries: impl Iterator<Item = (&'a str, &'a Value)>) -> String {
    let entry = |(key, value): (&str, _)| {
        let is_bare = !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
        format!("{} = {}", if is_bare { key.to_owned() } else { toml_text(&key.into()) }, toml_text(value))
    };
    format!("{{ {} }}", entries.map(entry).collect::<Vec<_>>().join(", "))
}

impl Table {
    fn step(&mut self, step: &Step) {
        match step {
            Step::Await(step) => self.event(step),
            Step::Answer { at, demand, binding, within } => {
                self.set("wait", "answer");
                self.nodes("at", at);
                demand.iter().for_each(|demand| self.demand(demand));
                self.binding(binding);
                self.within(*within);
            }
            Step::Recovery(within) => {
                self.set("wait", "recovery");
                self.within(*within);
            }
            Step::Sleep(time) => self.time("sleep", *time),
            Step::Watch(time) => self.time("watch", *time),
            Step::Reach { place, within } => {
                self.set("reach", &**place);
                self.within(*within);
            }
            Step::Break(step) => self.damage(step),
            Step::End(Ending::Start, names) => self.nodes("start", names),
            Step::End(Ending::Resume, names) => self.nodes("resume", names),
            Step::End(Ending::Release, names) => self.nodes("release", names),
            Step::End(Ending::Restore { detach }, names) => {
                self.nodes("restore", names);
                detach.iter().for_each(|time| self.time("detach", *time));
            }
            Step::End(Ending::Heal, names) => self.nodes("heal", names),
            Step::Request(step) => self.request(step),
            Step::Images(step) => {
                self.nodes("images", &step.at);
                self.set("as", &*step.label);
                self.nodes("faults", &Nodes(step.losses.iter().map(Fault::to_string).collect()));
                self.request(&step.request);
            }
            Step::Activity(Activity { name, on, seed, count, detach, is_optional }) => {
                self.set("activity", &**name);
                self.nodes("on", on);
                self.set("seed", *seed);
                if *count != Span::ONE {
                    self.count("count", *count);
                }
                detach.iter().for_each(|time| self.time("detach", *time));
                self.set("optional", is_optional.then_some(true));
            }
            Step::Abort(nodes) => self.nodes("abort", nodes),
            Step::Run { command, on, demand, within } => {
                self.set("run", &**command);
                self.nodes("on", on);
                if *demand != Demand::success(Force::Expect) {
                    self.demand(demand);
                }
                self.within(*within);
            }
            Step::Invoke(invocation) => {
                self.set("invoke", &*invocation.f);
                self.set("key", invocation.key.as_deref());
                self.set("value", invocation.value.clone());
                self.set("to", invocation.to.as_deref());
                self.set("session", invocation.session.as_deref());
            }
            Step::Complete { id, completion } => {
                self.set("complete", *id);
                self.completion(completion);
            }
        }
    }

    fn event(&mut self, Await { event, at, peers, nth, binding, within, held, is_optional }: &Await) {
        let moment = |is_after: bool| if is_after { "after" } else { "before" };
        let mut ends = ["from", "to"];
        match event {
            Event::Leader | Event::Log(_) => {
                self.set("wait", if *event == Event::Leader { "leader" } else { "log" });
                self.set("text", if let Event::Log(text) = event { Some(&**text) } else { None });
                ends[0] = "at";
            }
            Event::Message { point, pattern } => {
                let is_received = matches!(point, Point::BeforeReceive | Point::AfterReceive);
                let is_after = matches!(point, Point::AfterSend | Point::AfterReceive);
                self.set(moment(is_after), if is_received { "receive" } else { "send" });
                self.set("type", pattern.name.as_deref());
                self.condition(pattern);
                if is_received {
                    ends = ["at", "from"];
                }
            }
            Event::Send { is_after, .. } => self.set(moment(*is_after), "send"),
            Event::Connect { is_after } => self.set(moment(*is_after), "connect"),
            Event::Disk { is_after, call, file } => {
                self.set(moment(*is_after), call.name);
                self.set("file", file.as_deref());
                ends[0] = "at";
            }
        }
        at.iter().for_each(|nodes| self.nodes(ends[0], nodes));
        self.nodes(ends[1], peers);
        if *nth != Span::ONE {
            self.count("nth", *nth);
        }
        self.within(*within);
        held.iter().for_each(|time| self.time("for", *time));
        self.binding(binding);
        self.set("optional", is_optional.then_some(true));
    }

    fn damage(&mut self, Break { damage, label, lasts, detach, is_optional, keeps_state }: &Break) {
        match damage {
            Damage::Fault { fault, on: Some(on), seed: None }
                if let Some((verb, _)) = SHORT_FORMS.into_iter().find(|(_, short)| short == fault) =>
            {
                self.nodes(verb, on)
            }
            Damage::Fault { fault, on, seed } => {
                self.set("fault", fault.to_string());
                on.iter().for_each(|nodes| self.nodes("on", nodes));
                self.set("seed", seed.map(|seed| seed.to_string()));
            }
            Damage::Isolate(nodes) => self.nodes("isolate", nodes),
            Damage::Cut(nodes, from) => {
                self.nodes("cut", nodes);
                self.nodes("from", from);
            }
            Damage::Intercept { handling, pattern, from, to, limit } => {
                let verb = match handling {
                    Handling::Hold => "hold",
                    Handling::Drop => "drop",
                    Handling::Copy => "copy",
                };
                self.set(verb, pattern.name.as_deref().unwrap_or(EVERY));
                self.condition(pattern);
                self.nodes("from", from);
                self.nodes("to", to);
                limit.iter().for_each(|limit| self.count("count", *limit));
            }
        }
        self.set("as", label.as_deref());
        if let Some(time) = lasts.filter(|time| !keeps_state || *time != Span::ZERO) {
            self.time("for", time);
        }
        self.set("same-state", keeps_state.then_some(true));
        detach.iter().for_each(|time| self.time("detach", *time));
        self.set("optional", is_optional.then_some(true));
    }

    fn request(&mut self, Request { wanted, to, count, pace, demand, deadline, within }: &Request) {
        self.set("request", wanted.body.clone().map_or_else(|| wanted.kind.clone().into(), Value::Object));
        self.set("key", wanted.key.as_deref());
        self.nodes("to", to);
        if *count != Span::ONE {
            self.count("count", *count);
        }
        match pace {
            Pace::InTurn => {}
            Pace::Burst => self.set("burst", true),
            Pace::Open => self.set("wait", false),
        }
        demand.iter().for_each(|demand| self.demand(demand));
        self.set("deadline", deadline.map(duration::format));
        self.within(*within);
    }

    fn completion(&mut self, completion: &Completion) {
        self.set("outcome", super::demand::outcome(completion));
        match completion {
            Completion::Ok(value, _) => self.set("value", value.clone()),
            Completion::Fail(error) | Completion::Info(error) => {
                self.set("error", &*error.kind);
                self.set("text", &*error.text);
            }
        }
    }

    /// Leaves out a null.
    fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_null() {
            self.0.push((key, value));
        }
    }

    fn nodes(&mut self, key: &'static str, Nodes(words): &Nodes) {
        match &words[..] {
            [] => {}
            [word] => self.set(key, &**word),
            _ => self.set(key, words.clone()),
        }
    }

    fn count(&mut self, key: &'static str, Span { least, most }: Span) {
        self.set(key, if least == most { Value::from(least) } else { format!("{least}..{most}").into() });
    }

    fn time(&mut self, key: &'static str, span: Span) {
        let [least, most] = [span.least, span.most].map(|ms| duration::format(Duration::from_millis(ms)));
        self.set(key, if least == most { least } else { format!("{least}..{most}") });
    }

    fn within(&mut self, within: Duration) {
        self.set("within", (within != WITHIN).then(|| duration::format(within)));
    }

    fn binding(&mut self, Binding { name, others }: &Binding) {
        self.set("as", name.as_deref());
        self.set("others", (!others.is_empty()).then(|| others.clone()));
    }

    fn condition(&mut self, pattern: &Pattern) {
        self.set("where", (!pattern.fields.is_empty()).then(|| pattern.fields.clone()));
    }

    fn demand(&mut self, demand: &Demand) {
        self.set(demand.force.key(), demand.as_written());
    }
}
