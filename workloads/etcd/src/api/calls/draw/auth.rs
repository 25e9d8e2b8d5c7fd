//! Requests for users, roles and tokens.

use super::dice::Draw;
use super::names::{KEYS, ROLES, USERS};
use checker::calls::{Call, Caller};
use serde_json::{Value, json};

const ROOT: &str = "root";
/// The first is that of `root`, which never changes, and the usual one of other users.
const PASSWORDS: [&str; 5] = ["usual", "usual", "usual", "other", ""];

pub(in crate::api::calls) fn log_in_as_root() -> Call {
    log_in(ROOT, PASSWORDS[0])
}

/// etcd 3.4 refuses a login that carries an invalid token.
fn log_in(name: &str, password: &str) -> Call {
    Call {
        caller: Caller::Nobody,
        ..Call::new("Authenticate", json!({ "name": name, "password": password }))
    }
}

fn add_user(name: &str) -> Call {
    Call::new("UserAdd", json!({ "name": name, "password": PASSWORDS[0] }))
}

fn grant_role(user: &str, role: &str) -> Call {
    Call::new("UserGrantRole", json!({ "user": user, "role": role }))
}

impl Draw<'_> {
    fn user(&mut self) -> String {
        self.names.user(if self.one_in(3) { self.below(USERS) } else { 0 })
    }

    fn role(&mut self) -> String {
        self.names.role(self.below(ROLES))
    }

    /// etcd may keep two permissions for one range if another one begins with the same key. So only simulated runs vary
    /// the end.
    fn permitted_span(&mut self) -> Value {
        let first = self.below(KEYS);
        let choice = self.names.ends[first] + usize::from(self.scope.simulated && self.one_in(3));
        match choice % 5 {
            0 => json!({ "key": self.names.key(first) }),
            1 => json!({ "key": self.names.key(first), "range_end": "\0" }),
            _ => self.names.span(first, first + 1 + choice % (KEYS - first)),
        }
    }

    fn grant_permission(&mut self, role: &str) -> Call {
        let mut permission = self.permitted_span();
        permission["permType"] = self.pick(&["READ", "WRITE", "READWRITE", "READWRITE"]).into();
        Call::new("RoleGrantPermission", json!({ "name": role, "perm": permission }))
    }

    /// A user with all roles, and some permissions for each.
    pub(super) fn add_users(&mut self) -> Vec<Call> {
        let user = self.names.user(0);
        let mut calls = vec![add_user(&user)];
        for role in (0..ROLES).map(|at| self.names.role(at)) {
            calls.push(Call::new("RoleAdd", json!({ "name": role })));
            calls.extend([
                self.grant_permission(&role),
                self.grant_permission(&role),
                grant_role(&user, &role),
            ]);
        }
        calls
    }

    pub(super) fn begin_access(&mut self) -> Vec<Call> {
        let mut calls = Vec::new();
        if self.scope.simulated {
            let enable = Call::new("AuthEnable", json!({}));
            calls.extend(self.one_in(3).then(|| enable.clone()));
            calls.push(add_user(ROOT));
            calls.extend(self.one_in(3).then(|| enable.clone()));
            calls.extend([grant_role(ROOT, ROOT), enable]);
        }
        calls.push(log_in(&self.names.user(0), PASSWORDS[0]));
        calls
    }

    pub(super) fn log_in(&mut self) -> Call {
        log_in(&self.user(), self.pick(&PASSWORDS))
    }

    pub(super) fn user_call(&mut self) -> Call {
        let (user, role) = (self.user(), self.role());
        match self.below(40) {
            0..3 => {
                let options = self.one_in(3).then(|| json!({ "no_password": self.one_in(2) }));
                let request = json!({ "name": user, "password": self.pick(&PASSWORDS), "options": options });
                Call::new("UserAdd", request)
            }
            3 => Call::new("UserDelete", json!({ "name": user })),
            4..6 => {
                Call::new("UserChangePassword", json!({ "name": user, "password": self.pick(&PASSWORDS) }))
            }
            6..9 => grant_role(&user, if self.one_in(6) { ROOT } else { &role }),
            9..11 => Call::new(
                "UserRevokeRole",
                json!({ "name": user, "role": if self.one_in(4) { ROOT } else { &role } }),
            ),
            11..14 => Call::new("UserGet", json!({ "name": user })),
            14 => Call::new("UserList", json!({})),
            15..17 => Call::new("RoleAdd", json!({ "name": role })),
            17 => Call::new("RoleDelete", json!({ "role": role })),
            18..22 => self.grant_permission(&role),
            22..25 => {
                let mut request = if self.one_in(3) { self.span() } else { self.permitted_span() };
                request["role"] = role.into();
                Call::new("RoleRevokePermission", request)
            }
            25..28 => Call::new("RoleGet", json!({ "role": role })),
            28 => Call::new("RoleList", json!({})),
            29..32 => Call::new("AuthStatus", json!({})),
            32 => self.log_in(),
            33..37 if self.scope.simulated => self.root_call(),
            _ => self.invalid_user_call(&role),
        }
    }

    fn invalid_user_call(&mut self, role: &str) -> Call {
        let permission = match self.below(6) {
            0 => return Call::new("UserAdd", json!({ "name": "", "options": { "no_password": true } })),
            1 => return Call::new("RoleAdd", json!({ "name": "" })),
            2 => Value::Null,
            3 => json!({ "key": "", "permType": "READ" }),
            _ => self.names.span(1, self.below(2)),
        };
        Call::new("RoleGrantPermission", json!({ "name": role, "perm": permission }))
    }

    /// While authentication is enabled, the store must protect the user and the role `root`.
    fn root_call(&mut self) -> Call {
        match self.below(10) {
            0 | 1 => Call::new("UserDelete", json!({ "name": ROOT })),
            2 | 3 => Call::new("UserRevokeRole", json!({ "name": ROOT, "role": ROOT })),
            4 => Call::new("RoleAdd", json!({ "name": ROOT })),
            5 | 6 => Call::new("RoleDelete", json!({ "role": ROOT })),
            7 => Call::new("AuthDisable", json!({})),
            8 => Call::new("UserRevokeRole", json!({ "name": ROOT, "role": self.role() })),
            _ => Call::new("AuthEnable", json!({})),
        }
    }
}
