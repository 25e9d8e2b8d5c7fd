//! The container images of servers and harness.

use super::engine::Engine;
use cluster::{ClusterError, System};
use serde_json::Value;
use std::env;
use std::path::PathBuf;

/// The script that builds our images.
const BUILD: &str = ".docker/build-images";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Image {
    /// Name with tag.
    pub(super) name: String,
    /// Path in the image, or a name on its search path.
    pub(super) program: &'static str,
    /// The script that builds the image, if no registry has it.
    pub(super) build: Option<&'static str>,
}

impl Image {
    /// The image of a system: the one named by `SERVER_IMAGE` or `ETCD_IMAGE`, or the default.
    pub(super) fn of(system: &System) -> Image {
        match system {
            System::Assay { .. } => Image::named("SERVER_IMAGE", "assay-server:dev", "/assay-server", BUILD),
            System::Etcd { .. } => {
                Image::named("ETCD_IMAGE", "assay-etcd:3.4.23", "etcd", ".docker/build-images etcd")
            }
        }
    }

    /// The image of the harness and of the machines.
    pub(super) fn harness() -> Image {
        Image::named("HARNESS_IMAGE", "assay-harness:dev", "/usr/local/bin/assay", BUILD)
    }

    /// The user's image with iptables and bash, for a daemon whose machine lacks them.
    pub(super) fn named_helper() -> Option<String> {
        let image = Image::harness();
        image.build.is_none().then_some(image.name)
    }

    fn named(variable: &str, default: &str, program: &'static str, build: &'static str) -> Image {
        match env::var(variable) {
            Ok(name) if !name.is_empty() => Image { name, program, build: None },
            Ok(_) | Err(_) => Image { name: default.to_owned(), program, build: Some(build) },
        }
    }

    /// Creates a container from this image. If the image is missing and may be in a registry, it is pulled.
    pub(super) async fn create(
        &self,
        engine: &Engine,
        name: &str,
        container: &Value,
    ) -> Result<String, ClusterError> {
        let doing = || format!("making container {name}");
        match engine.create(name, container).await {
            Err(error) if error.is_missing() => {
                if self.build.is_some() {
                    return Err(self.missing());
                }
                engine
                    .pull(&self.name)
                    .await
                    .map_err(|e| e.during(format!("fetching image {}", self.name)))?;
                engine.create(name, container).await.map_err(|e| e.during(doing()))
            }
            outcome => outcome.map_err(|e| e.during(doing())),
        }
    }

    pub(super) fn missing(&self) -> ClusterError {
        ClusterError::Docker {
            doing: format!("looking for image {}", self.name),
            message: "it is not here".to_owned(),
            remedy: match self.build {
                Some(build) => format!("make it with {build}, in a clone of Assay's repository"),
                None => format!("fetch it with docker pull {}", self.name),
            },
        }
    }

    /// The error that the image's program does not work as expected.
    pub(super) fn fault(&self, message: String) -> ClusterError {
        ClusterError::Program {
            program: PathBuf::from(format!("{} of image {}", self.program, self.name)),
            message,
            remedy: "name an image that has the program".to_owned(),
        }
    }
}

/// The name and the id of the image that the servers run, as the harness's container sees it.
pub async fn server_image(system: &System) -> Result<String, ClusterError> {
    let name = Image::of(system).name;
    let image =
        Engine::mounted().image(&name).await.map_err(|e| e.during(format!("looking at image {name}")))?;
    Ok(format!("{name} ({})", image["Id"].as_str().unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_image_is_named_with_its_build_script() {
        let text =
            Image::named("ASSAY_UNSET", "assay-server:dev", "/assay-server", BUILD).missing().to_string();
        assert!(text.contains("assay-server:dev") && text.contains(".docker/build-images"), "{text}");
    }
}
