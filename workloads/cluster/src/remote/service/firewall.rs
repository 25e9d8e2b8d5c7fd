//! The agent's own chain of iptables, at the head of `INPUT`. It exists from the first fault on links to the agent's end.

use super::super::protocol::Rule;
use crate::{
    Block, ClusterError, iptables,
    preflight::on_path,
    process::{Cleanup, mark_prefix},
    tool::run,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    process::Command,
};

/// Removes the chain `$0`, and fails if it remains.
const REMOVE: &str = concat!(
    r#"for tool in iptables ip6tables; do $tool -w -F "$0"; while $tool -w -D INPUT -j "$0"; do :; done; "#,
    r#"$tool -w -X "$0"; ! $tool -w -S "$0" || exit; done"#,
);

#[derive(Debug)]
pub(super) struct Firewall {
    chain: String,
    /// The rules in force, for each program that has the chain: `iptables` or `ip6tables`.
    rules: BTreeMap<&'static str, Vec<Rule>>,
    /// The counters of rules that have been replaced.
    dropped: BTreeMap<IpAddr, u64>,
    /// Removes the chain even if the agent is killed.
    cleanup: Option<Cleanup>,
}

impl Firewall {
    pub(super) fn new() -> Firewall {
        let chain = format!("ASSAY-{:08x}", crc32c::crc32c(mark_prefix().as_bytes()));
        Firewall { chain, rules: BTreeMap::new(), dropped: BTreeMap::new(), cleanup: None }
    }

    /// Why this process cannot cut links.
    pub(super) async fn lack() -> Option<String> {
        if !nix::unistd::geteuid().is_root() {
            return Some("cutting links needs root, or sudo without a password".to_owned());
        }
        if !on_path("iptables-restore") {
            return Some("there is no program `iptables`; install it".to_owned());
        }
        let refusal = run(Command::new("iptables").args(["-w", "-S", "INPUT"]), "").await.err()?;
        Some(format!("cutting links needs the capability NET_ADMIN: {refusal}"))
    }

    /// Replaces the rules, atomically for each address family.
    pub(super) async fn block(
        &mut self,
        all: BTreeSet<Rule>,
        spared: &BTreeSet<u16>,
    ) -> Result<(), ClusterError> {
        for (tool, is_v4) in [("iptables", true), ("ip6tables", false)] {
            let rules: Vec<Rule> = all.iter().copied().filter(|rule| rule.from.is_ipv4() == is_v4).collect();
            let present = self.rules.get(tool);
            if present.map_or(rules.is_empty(), |present| *present == rules) {
                continue;
            }
            let (text, seen) =
                (render(&self.chain, &rules, spared, present.is_none()), self.counters(tool).await?);
            self.cleanup.get_or_insert_with(|| Cleanup::new(REMOVE, &self.chain));
            run(Command::new(format!("{tool}-restore")).args(["-w", "-n"]), &text).await?;
            self.rules.insert(tool, rules);
            iptables::add(&mut self.dropped, seen);
        }
        Ok(())
    }

    pub(super) async fn dropped(&self) -> Result<BTreeMap<IpAddr, u64>, ClusterError> {
        let mut all = self.dropped.clone();
        for tool in self.rules.keys() {
            iptables::add(&mut all, self.counters(tool).await?);
        }
        Ok(all)
    }

    pub(super) async fn remove(&mut self) -> Result<(), ClusterError> {
        if self.cleanup.is_some() {
            run(Command::new("sh").args(["-c", REMOVE, &self.chain]), "").await?;
            (self.cleanup, self.rules) = Default::default();
        }
        Ok(())
    }

    async fn counters(&self, tool: &str) -> Result<Vec<(IpAddr, u64)>, ClusterError> {
        if self.rules.get(tool).is_none_or(Vec::is_empty) {
            return Ok(Vec::new());
        }
        // Only this chain is listed, since a host may have very many others.
        let listed = run(Command::new(tool).args(["-w", "-v", "-S", &self.chain]), "").await?;
        Ok(listed.lines().filter_map(counter).collect())
    }
}

/// Input for `iptables-restore -n`. Naming the chain clears it.
fn render(chain: &str, rules: &[Rule], spared: &BTreeSet<u16>, is_new: bool) -> String {
    let spare = |port| ["--dport", "--sport"].map(|side| format!("-p tcp {side} {port} -j RETURN"));
    let drop = |rule: &Rule| match rule.port {
        Some(port) => iptables::drops(rule.from, None, Block::ClientPort, port),
        None => iptables::drops(rule.from, None, Block::Packets, 0),
    };
    let all = spared.iter().flat_map(spare).filter(|_| !rules.is_empty()).chain(rules.iter().flat_map(drop));
    let lines: String = all.map(|rule| format!("-A {chain} {rule}\n")).collect();
    let jump = if is_new { format!("-I INPUT 1 -j {chain}\n") } else { String::new() };
    format!("*filter\n:{chain} - [0:0]\n{lines}{jump}COMMIT\n")
}

/// Reads a line such as `-A ASSAY-1 -s 10.0.0.1/32 -c 41 2460 -j DROP`.
fn counter(line: &str) -> Option<(IpAddr, u64)> {
    let after = |flag| line.split(' ').skip_while(|word| *word != flag).nth(1);
    Some((after("-s")?.split('/').next()?.parse().ok()?, after("-c")?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssh_passes_before_any_rule_drops() {
        let from: IpAddr = "10.0.0.1".parse().unwrap();
        let text = render("C", &[Rule { from, port: None }], &[22].into(), true);
        let rules =
            "-A C -p tcp --dport 22 -j RETURN\n-A C -p tcp --sport 22 -j RETURN\n-A C -s 10.0.0.1 -j DROP\n";
        assert_eq!(text, format!("*filter\n:C - [0:0]\n{rules}-I INPUT 1 -j C\nCOMMIT\n"));
        assert_eq!(render("C", &[], &[22].into(), false), "*filter\n:C - [0:0]\nCOMMIT\n");
        assert_eq!(counter("-A C -s 10.0.0.1/32 -c 41 2460 -j DROP"), Some((from, 41)));
        assert_eq!(counter("-A C -p tcp -m tcp --dport 22 -c 5 9 -j RETURN"), None);
    }
}
