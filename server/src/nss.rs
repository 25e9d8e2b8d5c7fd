//! Keeps a static program from loading the modules of glibc's Name Service Switch (NSS).

/// Limits a program with static glibc to `/etc/hosts`, DNS, `/etc/passwd` and `/etc/group`, which glibc 2.34 and newer read
/// without a module. Call it first in `main`. It has no effect on other programs.
///
/// Static glibc would load each module that `/etc/nsswitch.conf` names, such as `myhostname` or `systemd`. The module
/// brings the machine's own glibc into the process, which then crashes. `.ci/static-lookups` is the test.
pub fn use_builtin_services() {
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "neither nix nor libc has a call for it")]
    if cfg!(target_feature = "crt-static") {
        use std::ffi::{c_char, c_int};
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
        }
        for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files")] {
            // SAFETY: the declaration is that of <nss.h>, and both arguments are static C strings.
            let status = unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
            assert_eq!(status, 0, "glibc refused the services {services:?} for {database:?}");
        }
    }
}
