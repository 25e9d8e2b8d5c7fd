#!/bin/sh
# Succeeds if the Erlang expression $1 is true on this node. Unlike rabbitmqctl, erl_call starts no virtual machine.
PATH=$PATH:$(dirname "$(realpath "$(command -v erl)")")
echo "$1." | erl_call -address "$IP:$ERLANG_PORT" -c "$COOKIE" -R -e | grep -qxF '{ok, true}'
