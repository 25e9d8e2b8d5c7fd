//! The Auth service: users, roles, permissions and tokens.

use super::state::{Input, Outcome, ROOT, Span, State, User, refuse};
use crate::calls::json::{flag, text, unsigned};
use crate::calls::pattern::{SOME, between, unordered};
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Whether a change was made, or why it is refused.
type Changed = Result<bool, Vec<Refusal>>;

impl State {
    pub(super) fn auth_call(&mut self, input: Input<'_>) -> Outcome {
        let (method, request) = (input.call.method.as_str(), &input.call.request);
        let is_changed = match method {
            "AuthStatus" => return Ok(self.auth_status(input)),
            "Authenticate" => return self.log_in(input),
            "UserList" => return Ok(json!({ "users": unordered(self.users.keys().cloned()) })),
            "RoleList" => return Ok(json!({ "roles": unordered(self.roles.keys().cloned()) })),
            "UserGet" => {
                return Ok(json!({ "roles": unordered(self.user(&request["name"])?.roles.clone()) }));
            }
            "RoleGet" => {
                let permission = |(Span { key, end }, kind): (&Span, &String)| json!({ "permType": kind, "key": key, "range_end": end });
                return Ok(json!({ "perm": unordered(self.role(&request["role"])?.iter().map(permission)) }));
            }
            "AuthEnable" => self.enable()?,
            "AuthDisable" => {
                self.tokens.clear();
                std::mem::take(&mut self.auth_enabled)
            }
            _ if method.starts_with("User") => self.change_user(method, request)?,
            _ => self.change_role(method, request)?,
        };
        self.auth_revision += u64::from(is_changed && self.auth_revision > 0);
        Ok(json!({}))
    }

    fn auth_status(&mut self, input: Input<'_>) -> Value {
        let (scope, least) = (input.scope(), self.auth_revision);
        let counts_all = least > 0 && scope.alone && !scope.has_auth;
        let most = if counts_all { least.saturating_add(input.old_doubts) } else { u64::MAX };
        self.auth_revision = unsigned(&input.call.answer()["authRevision"]);
        json!({ "enabled": self.checks_callers(input), "authRevision": between(least.max(1), most) })
    }

    fn log_in(&mut self, input: Input<'_>) -> Outcome {
        let name = text(&input.call.request["name"]);
        let password = text(&input.call.request["password"]);
        refuse([(!self.checks_callers(input), Refusal::AuthOff)])?;
        let right = self.users.get(name).and_then(|user| user.password.as_deref());
        refuse([(right != Some(password), Refusal::LoginFailed)])?;
        self.tokens.insert(unsigned(&input.call.answer()["token"]), name.into());
        Ok(json!({ "token": SOME }))
    }

    /// Enabling is no change that the revision counts.
    fn enable(&mut self) -> Changed {
        let root = self.users.get(ROOT).ok_or(vec![Refusal::NoRootUser])?;
        refuse([(!root.roles.contains(ROOT), Refusal::NoRootRole)])?;
        self.auth_enabled = true;
        Ok(false)
    }

    fn user(&mut self, name: &Value) -> Result<&mut User, Vec<Refusal>> {
        self.users.get_mut(text(name)).ok_or(vec![Refusal::UserNotFound])
    }

    fn role(&mut self, name: &Value) -> Result<&mut BTreeMap<Span, String>, Vec<Refusal>> {
        self.roles.get_mut(text(name)).ok_or(vec![Refusal::RoleNotFound])
    }

    fn change_user(&mut self, method: &str, request: &Value) -> Changed {
        let (name, role) = (text(&request["name"]), text(&request["role"]));
        let password = text(&request["password"]).to_owned();
        let is_protected = self.auth_enabled && name == ROOT;
        match method {
            "UserAdd" => {
                let exists = self.users.contains_key(name);
                refuse([(name.is_empty(), Refusal::UserEmpty), (exists, Refusal::UserExists)])?;
                let never_logs_in = flag(&request["options"]["no_password"]);
                let password = (!never_logs_in).then_some(password);
                self.users.insert(name.into(), User { password, never_logs_in, roles: BTreeSet::new() });
            }
            "UserDelete" => {
                refuse([(is_protected, Refusal::InvalidChange)])?;
                self.users.remove(name).ok_or(vec![Refusal::UserNotFound])?;
                self.tokens.retain(|_, user| user != name);
            }
            "UserChangePassword" => {
                let user = self.user(&request["name"])?;
                user.password = (!user.never_logs_in && !password.is_empty()).then_some(password);
                self.tokens.retain(|_, user| user != name);
            }
            "UserGrantRole" => {
                refuse([
                    (!self.users.contains_key(text(&request["user"])), Refusal::UserNotFound),
                    (role != ROOT && !self.roles.contains_key(role), Refusal::RoleNotFound),
                ])?;
                return Ok(self.user(&request["user"])?.roles.insert(role.into()));
            }
            _ => {
                refuse([(is_protected && role == ROOT, Refusal::InvalidChange)])?;
                refuse([(!self.user(&request["name"])?.roles.remove(role), Refusal::RoleNotGranted)])?;
            }
        }
        Ok(true)
    }

    fn change_role(&mut self, method: &str, request: &Value) -> Changed {
        let (name, role) = (text(&request["name"]), text(&request["role"]));
        match method {
            "RoleAdd" => {
                let exists = self.roles.contains_key(name);
                refuse([(name.is_empty(), Refusal::RoleEmpty), (exists, Refusal::RoleExists)])?;
                self.roles.insert(name.into(), BTreeMap::new());
            }
            "RoleDelete" => {
                refuse([(self.auth_enabled && role == ROOT, Refusal::InvalidChange)])?;
                self.roles.remove(role).ok_or(vec![Refusal::RoleNotFound])?;
                self.users.values_mut().for_each(|user| _ = user.roles.remove(role));
            }
            "RoleGrantPermission" => {
                let (permission, span) = (&request["perm"], Span::of(&request["perm"]));
                refuse([
                    (permission.is_null(), Refusal::NoPermissionGiven),
                    (
                        !permission.is_null() && (span.key.is_empty() || span.is_empty()),
                        Refusal::InvalidChange,
                    ),
                    (!self.roles.contains_key(name), Refusal::RoleNotFound),
                ])?;
                self.role(&request["name"])?.insert(span, text(&permission["permType"]).into());
            }
            _ => {
                let revoked = self.role(&request["role"])?.remove(&Span::of(request));
                refuse([(revoked.is_none(), Refusal::PermissionNotGranted)])?;
            }
        }
        Ok(true)
    }
}
