//! The agent's own chain of iptables, at the head of `INPUT`. It exists from the first fault on links to the agent's end.

use super::super::protocol::Rule;
use crate::{
    Block, ClusterError,
    iptables::{self, DISCOVERY, PROBE_PORTS},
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
        let refusal = list("iptables", "INPUT").await.err()?;
        Some(format!("cutting links needs the capability NET_ADMIN: {refusal}"))
    }

    pub(super) async fn cuts_ipv6() -> bool {
        list("ip6tables", "INPUT").await.is_ok()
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
            // Another program may have removed the chain, or the jump to it.
            let listed = self.listed(tool).await?;
            let text = render(&self.chain, &rules, spared, !listed.contains(&format!(" -j {}", self.chain)));
            self.cleanup.get_or_insert_with(|| Cleanup::new(REMOVE, &self.chain));
            run(Command::new(format!("{tool}-restore")).args(["-w", "-n"]), &text).await?;
            self.rules.insert(tool, rules);
            iptables::add(&mut self.dropped, listed.lines().filter_map(|line| counter(&self.chain, line)));
        }
        Ok(())
    }

    pub(super) async fn dropped(&self) -> Result<BTreeMap<IpAddr, u64>, ClusterError> {
        let mut all = self.dropped.clone();
        for (tool, _) in self.rules.iter().filter(|(_, rules)| !rules.is_empty()) {
            let listed = self.listed(tool).await?;
            iptables::check_in_force(&listed, &self.chain)?;
            iptables::add(&mut all, listed.lines().filter_map(|line| counter(&self.chain, line)));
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

    /// The rules of `INPUT`, and of the chain if it exists. A host may have very many other chains.
    async fn listed(&self, tool: &str) -> Result<String, ClusterError> {
        let (input, own) = tokio::join!(list(tool, "INPUT"), list(tool, &self.chain));
        Ok(input? + &own.unwrap_or_default())
    }
}

async fn list(tool: &str, chain: &str) -> Result<String, ClusterError> {
    run(Command::new(tool).args(["-w", "-v", "-S", chain]), "").await
}

/// Input for `iptables-restore -n`. Naming the chain clears it.
fn render(chain: &str, rules: &[Rule], spared: &BTreeSet<u16>, is_new: bool) -> String {
    let spare = |port| ["--dport", "--sport"].map(|side| format!("-p tcp {side} {port} -j RETURN"));
    let drop = |rule: &Rule| match rule.port {
        Some(port) => iptables::drops(rule.from, None, Block::ClientPort, port, PROBE_PORTS),
        // A floating address may move to this host during the fault.
        None => iptables::drops(rule.from, None, Block::Packets, 0, PROBE_PORTS)
            .iter()
            .map(|rule| format!("! -i lo {rule}"))
            .collect(),
    };
    let discovery =
        DISCOVERY.into_iter().filter(|_| rules.iter().any(|rule| rule.from.is_ipv6())).map(str::to_owned);
    let all = spared
        .iter()
        .flat_map(spare)
        .filter(|_| !rules.is_empty())
        .chain(discovery)
        .chain(rules.iter().flat_map(drop));
    let lines: String = all.map(|rule| format!("-A {chain} {rule}\n")).collect();
    let jump = if is_new { format!("-I INPUT 1 -j {chain}\n") } else { String::new() };
    format!("*filter\n:{chain} - [0:0]\n{lines}{jump}COMMIT\n")
}

/// Reads a line such as `-A ASSAY-1 -s 10.0.0.1/32 -p udp -c 41 2460 -j DROP`.
fn counter(chain: &str, line: &str) -> Option<(IpAddr, u64)> {
    let after = |flag| line.split(' ').skip_while(|word| *word != flag).nth(1);
    if after("-A")? != chain || !iptables::is_of_store(line) {
        return None;
    }
    Some((after("-s")?.split('/').next()?.parse().ok()?, after("-c")?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssh_passes_before_any_rule_drops() {
        let from: IpAddr = "10.0.0.1".parse().unwrap();
        let text = render("C", &[Rule { from, port: None }], &[22].into(), true);
        let spared = "-A C -p tcp --dport 22 -j RETURN\n-A C -p tcp --sport 22 -j RETURN\n";
        assert!(text.starts_with(&format!("*filter\n:C - [0:0]\n{spared}")), "{text}");
        assert!(text.ends_with("-A C ! -i lo -s 10.0.0.1 -j DROP\n-I INPUT 1 -j C\nCOMMIT\n"), "{text}");
        assert_eq!(render("C", &[], &[22].into(), false), "*filter\n:C - [0:0]\nCOMMIT\n");
        assert_eq!(counter("C", "-A C -s 10.0.0.1/32 -p udp -c 41 2460 -j DROP"), Some((from, 41)));
        assert_eq!(counter("C", "-A C -p tcp -m tcp --dport 22 -c 5 9 -j RETURN"), None);
    }
}
