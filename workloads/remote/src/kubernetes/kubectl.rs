//! Runs the user's `kubectl`, and explains its errors.

use cluster::{ClusterError, Tool};
use serde_json::Value;
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::timeout;

/// Time limit of a command that does not wait for anything.
const LIMIT: Duration = Duration::from_secs(30);

const UNKNOWN_CONTEXT: &str = "`kubectl config get-contexts` lists the names for --context";
const UNREACHABLE: &str = "the API server is unreachable; check the context's address and your network";
const POLICY: &str = "a policy of the cluster refuses this; ask for an exception, or choose other faults";

/// The usual values of flags for which a user's kuberc may have other defaults, by command. `KUBERC=off` would also lift the user's
/// policy for credential plugins. Source: Kubernetes, "Kubectl user preferences".
const PINNED: [(&str, &str); 8] = [
    ("attach", "--tty=false"),
    ("create", "--dry-run=none --output= --edit=false --save-config=false"),
    ("delete", "--dry-run=none --interactive=false"),
    ("exec", "--tty=false"),
    ("get", "--output= --all-namespaces=false --watch=false --show-labels=false --sort-by="),
    ("logs", "--all-containers=false --prefix=false --previous=false --timestamps=false"),
    ("replace", "--dry-run=none --output= --force=false"),
    ("wait", "--all-namespaces=false"),
];

/// Parts of kubectl's messages that the user must act on, each with the remedy. The first match counts.
const REFUSALS: [(&str, &str); 10] = [
    ("disruption budget", "let the budget allow one more pod to be down, or leave out the fault `delete`"),
    ("denied request", POLICY),
    ("denied the request", POLICY),
    ("security context constraint", POLICY),
    ("context was not found", UNKNOWN_CONTEXT),
    ("error: context \"", UNKNOWN_CONTEXT),
    (
        "violates PodSecurity",
        "faults need capabilities such as NET_ADMIN; use a namespace or cluster whose Pod Security level is \
         `privileged` (label pod-security.kubernetes.io/enforce)",
    ),
    ("exceeded quota", "raise the namespace's resource quota"),
    (
        "is forbidden: User",
        "grant the context's user this right; `assay manual kubernetes` lists the rights that Assay needs",
    ),
    ("You must be logged in", "renew the credentials of the context"),
];

/// `kubectl` with a context, and with a namespace after [`Kubectl::in_namespace`].
#[derive(Clone, Debug)]
pub struct Kubectl {
    /// The program and the flags of every command.
    prefix: Vec<String>,
}

impl Kubectl {
    /// Checks that the API server of a context answers.
    ///
    /// # Errors
    /// If there is no `kubectl`, no such context, or no answer.
    pub async fn connect(context: &str) -> Result<Kubectl, ClusterError> {
        // kubectl would take the current context.
        if context.is_empty() {
            return Err(ClusterError::Spec(format!("the context has no name; {UNKNOWN_CONTEXT}")));
        }
        let kubectl = Kubectl { prefix: vec!["kubectl".to_owned(), format!("--context={context}")] };
        kubectl.run(&["get", "--raw=/version", "--request-timeout=10s"], "").await.map(|_| kubectl)
    }

    /// A shell script in place of the program.
    #[cfg(test)]
    pub(super) fn fake(script: &str) -> Kubectl {
        Kubectl { prefix: ["sh", "-c", script, "kubectl"].map(str::to_owned).into() }
    }

    #[must_use]
    pub(crate) fn in_namespace(&self, namespace: &str) -> Kubectl {
        Kubectl { prefix: self.words(&[&format!("--namespace={namespace}")]) }
    }

    /// The whole command line for these arguments, the program first.
    pub fn words(&self, arguments: &[&str]) -> Vec<String> {
        let (own, of_container) =
            arguments.split_at(arguments.iter().take_while(|word| **word != "--").count());
        let is_open = |flag: &&str| own.iter().all(|word| word.split('=').next() != flag.split('=').next());
        let pinned = PINNED.iter().filter(|(command, _)| own.first() == Some(command));
        let pinned: Vec<&str> = pinned.flat_map(|(_, flags)| flags.split(' ')).filter(is_open).collect();
        self.after_prefix(&[own, &pinned, of_container].concat())
    }

    /// The command as a user would type it.
    pub(super) fn line(&self, arguments: &[&str]) -> String {
        quoted(&self.after_prefix(arguments))
    }

    fn after_prefix(&self, arguments: &[&str]) -> Vec<String> {
        self.prefix.iter().cloned().chain(arguments.iter().map(|&word| word.to_owned())).collect()
    }

    /// The flags that name the context and the namespace, which `assay` takes too.
    pub(super) fn flags(&self) -> String {
        quoted(&self.prefix[1..])
    }

    /// The flag `--raw` for a subresource of a pod. After a dry run, the API server keeps nothing.
    pub(super) fn pod_path(&self, pod: &str, part: &str, is_dry: bool) -> String {
        let namespace =
            self.prefix.iter().find_map(|flag| flag.strip_prefix("--namespace=")).unwrap_or_default();
        let query = if is_dry { "?dryRun=All" } else { "" };
        format!("--raw=/api/v1/namespaces/{namespace}/pods/{pod}/{part}{query}")
    }

    /// The command line that runs the words after it in a container, with standard input.
    pub(crate) fn exec_words(&self, pod: &str, container: &str) -> Vec<String> {
        self.words(&["exec", "-i", pod, "-c", container, "--"])
    }

    /// The command for these arguments. It has its own process group, so that Ctrl-C lets the harness clean up.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.prefix[0]);
        command.args(&self.words(arguments)[1..]).process_group(0).kill_on_drop(true);
        tracing::debug!(command = self.line(arguments), "running");
        command
    }

    /// Runs a command with `input`, and returns its output.
    ///
    /// # Errors
    /// kubectl's message, with a remedy if the cause is known; or no answer in time.
    pub async fn run(&self, arguments: &[&str], input: &str) -> Result<String, ClusterError> {
        self.run_within(LIMIT, arguments, input).await
    }

    /// [`Kubectl::run`] with another time limit.
    pub(crate) async fn run_within(
        &self,
        limit: Duration,
        arguments: &[&str],
        input: &str,
    ) -> Result<String, ClusterError> {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|error| ClusterError::Program {
            program: self.prefix[0].clone().into(),
            message: error.to_string(),
            remedy: "install kubectl, and put it on PATH".to_owned(),
        })?;
        let mut stdin = child.stdin.take().expect("its input is a pipe");
        // A program that ends without reading its input explains the reason in its output.
        let write = async move { stdin.write_all(input.as_bytes()).await.ok() };
        let ended = timeout(limit, async { tokio::join!(write, child.wait_with_output()).1 }).await;
        let late = |_| Err(io::Error::other(format!("no answer in {} s; {UNREACHABLE}", limit.as_secs())));
        let command = self.line(arguments);
        match ended.unwrap_or_else(late) {
            Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            Ok(output) => Err(explain(command, &String::from_utf8_lossy(&output.stderr))),
            Err(error) => Err(ClusterError::Tool(Tool { command, message: error.to_string() })),
        }
    }

    /// The result of `kubectl get` with these arguments; `null` if it prints nothing, as with `--ignore-not-found`.
    pub async fn get(&self, arguments: &[&str]) -> Result<Value, ClusterError> {
        let arguments = [&["get", "--output=json"], arguments].concat();
        match self.run(&arguments, "").await?.trim() {
            "" => Ok(Value::Null),
            output => serde_json::from_str(output).map_err(|error| {
                let message = format!("its output is not JSON: {error}");
                ClusterError::Tool(Tool { command: self.line(&arguments), message })
            }),
        }
    }

    /// The objects of a kind, such as `pods`, that match a label selector.
    pub async fn list(&self, kind: &str, selector: &str) -> Result<Vec<Value>, ClusterError> {
        let mut list = self.get(&[kind, &format!("--selector={selector}")]).await?;
        Ok(list.get_mut("items").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default())
    }

    /// Creates objects, in this order.
    pub async fn create(&self, objects: &[Value]) -> Result<(), ClusterError> {
        let list = serde_json::json!({ "apiVersion": "v1", "kind": "List", "items": objects });
        // The API server validates them. kubectl would first download its schemas.
        self.run(&["create", "--validate=false", "--filename=-"], &list.to_string()).await.map(drop)
    }
}

/// The words as a line for a shell.
pub(super) fn quoted(words: &[String]) -> String {
    words.iter().map(|word| checker::render::shell_word(word)).collect::<Vec<_>>().join(" ")
}

/// The error for a command that printed `stderr`. It is a usage error if the user must change something.
pub(super) fn explain(command: String, stderr: &str) -> ClusterError {
    // Lines such as "E1226 23:25:22.123456 ..." are kubectl's log of its attempts.
    let is_log = |line: &&str| line.get(1..5).is_some_and(|date| date.bytes().all(|b| b.is_ascii_digit()));
    let message = stderr.lines().filter(|line| !is_log(line)).collect::<Vec<_>>().join(" ");
    if let Some((_, remedy)) = REFUSALS.iter().find(|(part, _)| message.contains(part)) {
        return ClusterError::Spec(format!("`{command}` failed: {message}; {remedy}"));
    }
    let is_unreachable = ["Unable to connect to the server", "The connection to the server"]
        .iter()
        .any(|part| message.contains(part));
    let message = if is_unreachable { format!("{message}; {UNREACHABLE}") } else { message };
    ClusterError::Tool(Tool { command, message })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_remedy() {
        for (stderr, remedy, is_usage) in [
            ("Error in configuration: context was not found for specified context: x", "get-contexts", true),
            (r#"pods "a" is forbidden: violates PodSecurity "baseline:latest": ..."#, "`privileged`", true),
            (r#"pods is forbidden: User "u" cannot list resource "pods""#, "grant", true),
            ("E1226 23:25:22.1 log\nUnable to connect to the server: no route to host", "unreachable", false),
        ] {
            let error = explain("kubectl get".to_owned(), stderr);
            assert!(error.to_string().contains(remedy) && !error.to_string().contains("E1226"), "{error}");
            assert_eq!(error.is_usage(), is_usage, "{error}");
        }
    }

    #[tokio::test]
    async fn silent_command_ends_at_the_limit() {
        let error = Kubectl::fake("exec sleep 60").run_within(Duration::from_millis(20), &["get"], "").await;
        assert!(error.unwrap_err().to_string().contains("no answer"));
    }

    #[tokio::test]
    async fn empty_context_is_refused() {
        assert!(Kubectl::connect("").await.unwrap_err().is_usage());
    }
}
