//! The values of `--cluster`.

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum ClusterArg {
    Auto,
    Netns,
    Local,
    Compose,
    Ssh,
    Kubernetes,
}
