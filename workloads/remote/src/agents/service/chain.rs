//! The agent's chains of iptables. Their names begin with the agent's, and each is first in a built-in chain.

use super::presence;
use crate::agents::Leftover;
use cluster::ClusterError;
use cluster::linux::process::Cleanup;
use cluster::linux::tool::run;
use std::process::Command;
use tokio::sync::OnceCell;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Purpose {
    table: &'static str,
    /// The built-in chain that jumps to it.
    hook: &'static str,
    suffix: &'static str,
}

pub(super) const CUTS: Purpose = Purpose { table: "filter", hook: "INPUT", suffix: "" };
/// A packet that returns from a queue skips the rest of its table, which must not be that of the host's firewall.
pub(super) const QUEUE: Purpose = Purpose { table: "mangle", hook: "INPUT", suffix: "-QUEUE" };
pub(super) const FENCE: Purpose = Purpose { table: "mangle", hook: "OUTPUT", suffix: "-FENCE" };
pub(super) const UDP_FENCE: Purpose = Purpose { table: "mangle", hook: "INPUT", suffix: "-UDP" };

/// The programs for IPv4 and IPv6. An image's default variant may be one that the kernel lacks.
pub(super) async fn tools() -> [&'static str; 2] {
    const VARIANTS: [[&str; 2]; 3] = [
        ["iptables", "ip6tables"],
        ["iptables-nft", "ip6tables-nft"],
        ["iptables-legacy", "ip6tables-legacy"],
    ];
    static WORKING: OnceCell<[&str; 2]> = OnceCell::const_new();
    let find = || async {
        for tools in VARIANTS {
            if check(tools[0]).await.is_ok() {
                return tools;
            }
        }
        VARIANTS[0]
    };
    *WORKING.get_or_init(find).await
}

/// Checks that this process can use the program.
pub(super) async fn check(tool: &str) -> Result<(), ClusterError> {
    list(tool, CUTS.table, Some(CUTS.hook)).await.map(drop)
}

/// Whether the kernel has the modules for a rule. No packet meets the rule.
pub(super) async fn supports(rule: &str) -> bool {
    let name = format!("{}{}", presence::name(), QUEUE.suffix);
    let text =
        format!("*mangle\n-N {name}\n-A {name} {rule}\nCOMMIT\n*mangle\n-F {name}\n-X {name}\nCOMMIT\n");
    restore(tools().await[0], &text).await.is_ok()
}

/// The chains of agents that have ended.
pub(super) async fn leftovers() -> Vec<Leftover> {
    let mut found = Vec::new();
    for tool in tools().await {
        for purpose in [CUTS, QUEUE, FENCE, UDP_FENCE] {
            // A user who cannot list the rules has made none.
            let listed = list(tool, purpose.table, None).await.unwrap_or_default();
            let names = listed.lines().filter_map(|line| line.strip_prefix("-N "));
            let dead =
                names.filter(|name| name.strip_suffix(purpose.suffix).is_some_and(presence::has_ended));
            found.extend(
                dead.map(|name| Leftover::new(format!("{tool} chain {name}"), removal(tool, purpose, name))),
            );
        }
    }
    found
}

#[derive(Debug)]
pub(super) struct Chain {
    tool: &'static str,
    purpose: Purpose,
    name: String,
    pub(super) rules: Vec<String>,
    /// Removes the chain even if the agent is killed.
    _cleanup: Cleanup,
}

impl Chain {
    pub(super) fn new(tool: &'static str, purpose: Purpose) -> Chain {
        let name = format!("{}{}", presence::name(), purpose.suffix);
        // An `iptables-restore` that has outlived the agent may finish after the first attempt.
        let cleanup = Cleanup::new(r#"eval "$0"; sleep 1; eval "$0""#, removal(tool, purpose, &name));
        Chain { tool, purpose, name, rules: Vec::new(), _cleanup: cleanup }
    }

    /// Replaces the rules atomically, and returns what was [`Chain::listed`] before.
    pub(super) async fn set(&mut self, rules: Vec<String>) -> Result<String, ClusterError> {
        let Chain { tool, purpose: Purpose { table, hook, .. }, name, .. } = &*self;
        let listed = self.listed().await?;
        let lines: String = rules.iter().map(|rule| format!("-A {name} {rule}\n")).collect();
        // Another program may have removed the chain, or the jump to it.
        let jump = if self.is_hooked(&listed) { String::new() } else { format!("-I {hook} 1 -j {name}\n") };
        // Naming the chain clears it.
        restore(tool, &format!("*{table}\n:{name} - [0:0]\n{lines}{jump}COMMIT\n")).await?;
        self.rules = rules;
        Ok(listed)
    }

    /// Sets the rules again if another program has removed them.
    pub(super) async fn repair(&mut self) -> Result<(), ClusterError> {
        let listed = self.listed().await?;
        if !self.is_hooked(&listed) || !listed.contains(&format!("-A {} ", self.name)) {
            self.set(self.rules.clone()).await?;
        }
        Ok(())
    }

    fn is_hooked(&self, listed: &str) -> bool {
        listed.contains(&format!(" -j {}", self.name))
    }

    /// The rules of the built-in chain, and of this one if it exists. A host may have very many other chains.
    pub(super) async fn listed(&self) -> Result<String, ClusterError> {
        let of = |chain| list(self.tool, self.purpose.table, Some(chain));
        let (built_in, own) = tokio::join!(of(self.purpose.hook), of(&self.name));
        Ok(built_in? + &own.unwrap_or_default())
    }

    pub(super) async fn remove(&self) -> Result<(), ClusterError> {
        let removed =
            run(Command::new("sh").args(["-c", &removal(self.tool, self.purpose, &self.name)]), "").await;
        // Another program may have removed it.
        if removed.is_err() && !self.listed().await?.contains(&self.name) {
            Ok(())
        } else {
            removed.map(drop)
        }
    }
}

fn removal(tool: &str, Purpose { table, hook, .. }: Purpose, name: &str) -> String {
    let tool = format!("{tool} -w -t {table}");
    format!("{tool} -F {name}; while {tool} -D {hook} -j {name} 2>/dev/null; do :; done; {tool} -X {name}")
}

async fn list(tool: &str, table: &str, chain: Option<&str>) -> Result<String, ClusterError> {
    run(Command::new(tool).args(["-w", "-t", table, "-v", "-S"]).args(chain), "").await
}

async fn restore(tool: &str, text: &str) -> Result<(), ClusterError> {
    run(Command::new(format!("{tool}-restore")).args(["-w", "-n"]), text).await.map(drop)
}
