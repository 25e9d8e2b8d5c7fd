//! The requests of the workloads as commands and scripts. Values are stored as JSON.

use super::resp::Reply;
use super::shards::{Access, Shards};
use crate::error::{Error, ErrorKind};
use crate::request::{Request, stored};
use serde_json::{Value, json};

/// Returns 1 after the change, 0 for another value, and nothing without the key.
const CAS: &str = "
local old = redis.call('GET', KEYS[1])
if old == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end
return old and 0";
/// Takes a command and a value for each key.
const TRANSACT: &str = "
local results = {}
for at, key in ipairs(KEYS) do
    local command = ARGV[2 * at - 1]
    if command == 'LRANGE' then results[at] = redis.call(command, key, 0, -1)
    elseif command == 'GET' then results[at] = redis.call(command, key)
    else results[at] = redis.call(command, key, ARGV[2 * at]) end
end
return results";
/// The hash has the difference of each account from its initial balance.
const TRANSFER: &str = "
if (redis.call('HGET', KEYS[1], ARGV[1]) or 0) + ARGV[4] < tonumber(ARGV[3]) then return false end
redis.call('HINCRBY', KEYS[1], ARGV[1], 0 - ARGV[3])
return redis.call('HINCRBY', KEYS[1], ARGV[2], ARGV[3])";
const RELEASE: &str = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";
const UPDATE: &str =
    "redis.call('XADD', KEYS[2], '*', 'value', ARGV[1]) return redis.call('GETSET', KEYS[1], ARGV[1])";
const TAKE_LEASE: &str = "return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) and redis.call('HINCRBY', KEYS[2], 'token', 1)";
const FENCED_WRITE: &str = "return redis.call('HGET', KEYS[1], 'token') == ARGV[1] and redis.call('HSET', KEYS[1], 'value', ARGV[2])";
/// The first member creates the group.
const JOIN: &str = "
redis.pcall('XGROUP', 'CREATE', KEYS[1], ARGV[1], 0, 'MKSTREAM')
redis.call('XGROUP', 'CREATECONSUMER', KEYS[1], ARGV[1], ARGV[2])";
/// Deleting a consumer would discard its pending messages.
const LEAVE: &str = "
if #redis.pcall('XPENDING', KEYS[1], ARGV[1], '-', '+', 1, ARGV[2]) == 0 then
    redis.pcall('XGROUP', 'DELCONSUMER', KEYS[1], ARGV[1], ARGV[2])
end";
/// Takes over messages that have been pending for 200 ms, or else new ones. The epoch is Redis's count of deliveries.
const CONSUME: &str = "
local entries = redis.call('XAUTOCLAIM', KEYS[1], ARGV[1], ARGV[2], 200, 0, 'COUNT', ARGV[3])[2]
if #entries == 0 then
    local streams = redis.call('XREADGROUP', 'GROUP', ARGV[1], ARGV[2], 'COUNT', ARGV[3], 'STREAMS', KEYS[1], '>')
    entries = streams and streams[1][2] or {}
end
for at, entry in ipairs(entries) do
    entries[at] = {entry[2][2], redis.call('XPENDING', KEYS[1], ARGV[1], entry[1], entry[1], 1)[1][4], entry[1]}
end
return entries";

/// With three shards, each has one of these tags.
const SET_TAGS: [&str; 3] = ["a", "b", "c"];

pub(super) async fn answer(shards: &mut Shards, request: Request<'_>) -> Result<Value, Error> {
    let namespace = shards.topology.settings.namespace.clone();
    let json = |field| request.field(field).map(Value::to_string);
    // The part in braces chooses the slot, so the keys of one request share it.
    let key = |kind| json("key").map(|key| format!("{namespace}:{kind}:{{{key}}}"));
    let single = |kind| format!("{namespace}:{kind}");
    let done = |_: Reply<'_>| Value::Null;
    Ok(match request.kind() {
        "read" if request.has("key") => {
            json!({ "value": found(&shards.read(&["GET", &key("register")?]).await?)? })
        }
        "write" => done(shards.write(&["SET", &key("register")?, &json("value")?]).await?),
        "cas" => cas(shards, &key("register")?, &json("from")?, &json("to")?).await.map(|()| Value::Null)?,

        "add" if request.has("delta") => {
            done(shards.write(&["INCRBY", &single("counter"), &json("delta")?]).await?)
        }
        "read" if runs(shards, "counter") => {
            json!({ "value": value(&shards.read(&["GET", &single("counter")]).await?)?.unwrap_or(0.into()) })
        }
        "add" => {
            let keys = set_keys(shards);
            let at = request.integer("element")?.unsigned_abs() as usize % keys.len();
            done(shards.write(&["SADD", &keys[at], &json("element")?]).await?)
        }
        "read" => {
            let mut elements = Vec::new();
            let access = if shards.is_cluster() { Access::PartialRead } else { Access::Read };
            for key in set_keys(shards) {
                elements.extend(values(&shards.call(&["SMEMBERS", &key], 1, access).await?)?);
            }
            json!({ "value": Value::Array(elements) })
        }
        "generate" => json!({ "id": shards.write(&["INCR", &single("ids")]).await?.integer()? }),

        "enqueue" => done(shards.write(&["RPUSH", &key("queue")?, &json("element")?]).await?),
        "dequeue" => json!({ "element": value(&shards.write(&["LPOP", &key("queue")?]).await?)? }),
        "txn" => transact(shards, request).await?,
        "transfer" => {
            let [from, to, amount, initial] = ["from", "to", "amount", "initial"].map(json);
            let reply =
                shards.eval(TRANSFER, &[&single("accounts")], &[&from?, &to?, &amount?, &initial?]).await?;
            unless_null(&reply, "the balance is too low")?
        }
        "balances" => balances(shards, &single("accounts"), request).await?,
        "acquire" => unless_null(
            &shards.write(&["SET", &key("lock")?, &json("holder")?, "NX"]).await?,
            "the lock is held",
        )?,
        "release" | "drop_lease" => {
            let key = key(if request.kind() == "release" { "lock" } else { "lease" })?;
            unless_null(
                &shards.eval(RELEASE, &[&key], &[&json("holder")?]).await?,
                "it has another holder, or none",
            )?
        }

        "update" => {
            let old = shards.eval(UPDATE, &[&key("document")?, &key("changes")?], &[&json("value")?]).await?;
            json!({ "previous": value(&old)? })
        }
        "read_changes" => {
            let start =
                request.field("cursor")?.as_str().map_or("-".to_owned(), |cursor| format!("({cursor}"));
            let entries = shards.read(&["XRANGE", &key("changes")?, &start, "+", "COUNT", "20"]).await?;
            let change = |entry: &Reply<'_>| Ok(json!([entry.at(0)?.text()?, found(entry.at(1)?.at(1)?)?]));
            json!({ "changes": entries.list()?.iter().map(change).collect::<Result<Value, Error>>()? })
        }

        "take_lease" => {
            let keys = [&*key("lease")?, &key("fenced")?];
            let token = shards.eval(TAKE_LEASE, &keys, &[&json("holder")?, &json("ttl_ms")?]).await?;
            unless_null(&token, "the lease is held")?;
            json!({ "token": token.integer()? })
        }
        "fenced_write" => {
            let reply =
                shards.eval(FENCED_WRITE, &[&key("fenced")?], &[&json("token")?, &json("value")?]).await?;
            unless_null(&reply, "the token is not the newest")?
        }
        "fenced_read" => json!({ "value": found(&shards.read(&["HGET", &key("fenced")?, "value"]).await?)? }),

        "publish" => done(shards.write(&["XADD", &key("topic")?, "*", "message", &json("message")?]).await?),
        "join_group" | "leave_group" => {
            let script = if request.kind() == "join_group" { JOIN } else { LEAVE };
            done(shards.eval(script, &[&key("topic")?], &[&json("group")?, &json("member")?]).await?)
        }
        "consume" => {
            let arguments = [&*json("group")?, &json("member")?, &json("limit")?];
            consumed(&shards.eval(CONSUME, &[&key("topic")?], &arguments).await?)?
        }
        "acknowledge" => {
            let start = [String::from("XACK"), key("topic")?, json("group")?];
            let ids = request.list("receipt")?.iter().filter_map(Value::as_str);
            done(shards.write(&start.iter().map(String::as_str).chain(ids).collect::<Vec<_>>()).await?)
        }
        _ => return Err(request.unsupported()),
    })
}

pub(super) async fn cas(shards: &mut Shards, key: &str, from: &str, to: &str) -> Result<(), Error> {
    match shards.eval(CAS, &[key], &[from, to]).await? {
        Reply::Null => Err(not_found()),
        reply if reply.integer()? == 0 => {
            Err(Error::new(ErrorKind::Precondition, "the value is another one"))
        }
        _ => Ok(()),
    }
}

async fn transact(shards: &mut Shards, request: Request<'_>) -> Result<Value, Error> {
    let has_registers = runs(shards, "register");
    let mut steps = request.list("txn")?.to_vec();
    let mut keys = Vec::new();
    let mut arguments = Vec::new();
    for step in &steps {
        let command = match step[0].as_str() {
            Some("append") => "RPUSH",
            Some("w") => "SET",
            Some("r") if has_registers => "GET",
            Some("r") => "LRANGE",
            _ => return Err(request.unsupported()),
        };
        keys.push(format!("{}:{{txn}}:{}", shards.topology.settings.namespace, step[1]));
        arguments.extend([command.to_owned(), step[2].to_string()]);
    }
    if !steps.is_empty() {
        let results = shards.eval(TRANSACT, &borrowed(&keys), &borrowed(&arguments)).await?;
        for (at, step) in steps.iter_mut().enumerate().filter(|(_, step)| step[0] == "r") {
            let result = results.at(at)?;
            let read = if has_registers { value(result)?.into() } else { values(result)?.into() };
            *step = Value::Array(vec![step[0].take(), step[1].take(), read]);
        }
    }
    Ok(json!({ "txn": steps }))
}

async fn balances(shards: &mut Shards, key: &str, request: Request<'_>) -> Result<Value, Error> {
    let initial = request.integer("initial")?;
    let accounts: Vec<String> = request.list("accounts")?.iter().map(Value::to_string).collect();
    let changes = shards.read(&[&["HMGET", key], &borrowed(&accounts)[..]].concat()).await?;
    let balance = |change: &Reply<'_>| match change {
        Reply::Null => initial,
        // No account has such a balance, so a check reports the damage.
        change => change.integer().map_or(-1, |change| initial.saturating_add(change)),
    };
    Ok(json!({ "balances": changes.list()?.iter().map(balance).collect::<Value>() }))
}

fn consumed(entries: &Reply<'_>) -> Result<Value, Error> {
    let mut messages = Vec::new();
    let mut receipt = Vec::new();
    for entry in entries.list()? {
        messages.push(json!([found(entry.at(0)?)?, entry.at(1)?.integer()?]));
        receipt.push(entry.at(2)?.text()?);
    }
    Ok(json!({ "messages": messages, "receipt": receipt }))
}

/// Whether the name of a workload of the run ends so.
fn runs(shards: &Shards, ending: &str) -> bool {
    shards.topology.settings.workloads.iter().any(|name| name.ends_with(ending))
}

fn set_keys(shards: &Shards) -> Vec<String> {
    let key = format!("{}:set", shards.topology.settings.namespace);
    if shards.is_cluster() { SET_TAGS.map(|tag| format!("{key}:{{{tag}}}")).into() } else { vec![key] }
}

fn borrowed(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

fn value(reply: &Reply<'_>) -> Result<Option<Value>, Error> {
    if *reply == Reply::Null { Ok(None) } else { Ok(Some(stored(reply.bytes()?))) }
}

fn values(reply: &Reply<'_>) -> Result<Vec<Value>, Error> {
    reply.list()?.iter().map(|item| item.bytes().map(stored)).collect()
}

fn found(reply: &Reply<'_>) -> Result<Value, Error> {
    value(reply)?.ok_or_else(not_found)
}

pub(super) fn not_found() -> Error {
    Error::new(ErrorKind::NotFound, "the key does not exist")
}

/// The answer of a conditional write, whose command returns nothing if the condition fails.
fn unless_null(reply: &Reply<'_>, why: &str) -> Result<Value, Error> {
    if *reply == Reply::Null { Err(Error::new(ErrorKind::Precondition, why)) } else { Ok(Value::Null) }
}
