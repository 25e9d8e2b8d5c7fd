//! An image with this very program, for a run whose images hold an older one.

use super::super::images::Image;
use super::docker::docker;
use super::project::Project;
use cluster::ClusterError;
use std::fs;
use std::os::unix::fs::symlink;

/// Puts this program on top of the harness's image, as both harness and server. Returns the name of the new image, which is
/// removed with the project.
///
/// # Errors
/// Also if the program does not run there, because it needs a newer C library.
pub(super) async fn build(project: &Project) -> Result<String, ClusterError> {
    let Image { name: base, program, .. } = Image::harness();
    let folder = project.make_folder()?.join("image");
    let write = || {
        fs::create_dir_all(folder.join("links"))?;
        fs::copy("/proc/self/exe", folder.join("assay"))?;
        symlink(program, folder.join("links").join(cluster::SERVER_ARGV0))?;
        fs::write(folder.join("Dockerfile"), format!("FROM {base}\nCOPY assay {program}\nCOPY links /\n"))
    };
    write().map_err(ClusterError::io(format!("writing {}", folder.display())))?;
    let name = format!("{}-image", project.name());
    docker(["build", "--force-rm", "--tag", &name, &folder.to_string_lossy()]).await?;
    docker(["run", "--rm", "--network", "none", &name, "--version"]).await?;
    Ok(name)
}
