//! The code that injects each fault of the catalogue.

use super::Fault;
use super::injection::{FaultError, Injection, Scene, inject_on_nodes};
use super::kinds::{
    admin, backup, client, clock, connection, cpu, crash_point, custom, delete, disk, file, kill, lag,
    member, memory, message, moment, packet, partition, pause, power, rolling, rude_client, stop, syscall,
    vanish,
};
use futures_util::future::BoxFuture;

/// Starts a fault. Returns `None` if no node is available, or if there was no suitable moment.
pub(super) fn inject(
    fault: Fault,
    scene: &mut Scene,
) -> BoxFuture<'_, Result<Option<Injection>, FaultError>> {
    match fault {
        Fault::Kill(target) => Box::pin(inject_on_nodes::<kill::Kill>(scene, target)),
        Fault::KillAt(moment) => Box::pin(moment::inject(scene, moment)),
        Fault::Stop(target) => Box::pin(inject_on_nodes::<stop::Stop>(scene, target)),
        Fault::Rolling => Box::pin(rolling::restart_all(scene)),
        Fault::Pause(target) => Box::pin(inject_on_nodes::<pause::Pause>(scene, target)),
        Fault::Vanish(target) => Box::pin(inject_on_nodes::<vanish::Vanish>(scene, target)),
        Fault::Partition(shape) => Box::pin(partition::inject(scene, shape)),
        Fault::Client(target) => Box::pin(inject_on_nodes::<client::Client>(scene, target)),
        Fault::Packet(effect) => Box::pin(packet::inject(scene, effect)),
        Fault::Lag(laggard) => Box::pin(lag::inject(scene, laggard)),
        Fault::Syscall(call) => Box::pin(syscall::inject(scene, call)),
        Fault::Disk(trouble) => Box::pin(disk::inject(scene, trouble)),
        Fault::Cpu(target) => Box::pin(inject_on_nodes::<cpu::Cpu>(scene, target)),
        Fault::Memory(target) => Box::pin(inject_on_nodes::<memory::Memory>(scene, target)),
        Fault::Clock(trouble) => Box::pin(clock::inject(scene, trouble)),
        Fault::Member(change) => Box::pin(member::inject(scene, change)),
        Fault::Admin(task) => Box::pin(admin::inject(scene, task)),
        Fault::Upgrade(switch) => Box::pin(rolling::upgrade(scene, switch)),
        Fault::Power(loss) => Box::pin(power::inject(scene, loss)),
        Fault::File(damage) => Box::pin(file::inject(scene, damage)),
        Fault::Custom(name) => Box::pin(custom::inject(scene, name)),
        Fault::Delete(target) => Box::pin(inject_on_nodes::<delete::Delete>(scene, target)),
        Fault::Message(trouble) => Box::pin(message::inject(scene, trouble)),
        Fault::PowerLossAt(point) => Box::pin(crash_point::inject(scene, point)),
        Fault::Rude(rudeness) => Box::pin(rude_client::inject(scene, rudeness)),
        Fault::Backup(usage) => Box::pin(backup::inject(scene, usage)),
        Fault::Connection(trouble) => Box::pin(connection::inject(scene, trouble)),
    }
}
