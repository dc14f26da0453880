#!/usr/bin/env bash
# Fills a cluster for a release's fixtures: populate.sh accepted, then (after a snapshot) populate.sh tail.
# radioctl and etcdctl must reach a node of that release. Source logins are appended to ./logins.
set -euo pipefail

has() { radioctl "$@" --help >/dev/null 2>&1; }

rejected() {
    if "$@"; then
        echo "expected a rejection: $*" >&2
        exit 1
    fi
}

# field NAME: a string in radioctl's JSON output.
field() { sed -n "s/.*\"$1\": \"\([^\"]*\)\".*/\1/p"; }

password() { radioctl -o json "$@" | field password; }

# login MOUNT USER COMMAND…: records the password that the radioctl command prints.
login() {
    local secret
    secret=$(password "${@:3}")
    echo "$1 $2 $secret" >>logins
}

# txn OPERATION…: a transaction without conditions.
txn() { printf '%s\n' '' "$@" '' '' | etcdctl txn --interactive=false; }

# A short silent WAV file.
sound() { ffmpeg -v error -nostdin -y -f lavfi -i anullsrc=r=8000:cl=mono -t "$2" -bitexact "$1"; }

accepted() {
    login /live.mp3 source create-mount /live.mp3 --title 'Radio "X" é' --genre jazz --burst 3s --hold 45s --max-listeners 77
    login /dj/show.mp3 anna create-mount /dj/show.mp3 --username anna --public
    # This path became a built-in route after the first release.
    login /player.js source create-mount /player.js
    radioctl create-mount /deleted.mp3
    radioctl delete-mount /deleted.mp3 --yes
    password user add op --role operator --prefix /dj/ >op.password
    radioctl user add vera --role viewer
    radioctl token create --ttl 7d
    etcdctl user add root:root-password
    etcdctl user grant-role root root
    etcdctl user add app:app-password
    etcdctl role add app
    etcdctl role grant-permission app readwrite app/ --prefix
    etcdctl user grant-role app app
    etcdctl put app/history first
    etcdctl put app/history second
    etcdctl put app/deleted soon
    etcdctl put app/leased value --lease "$(etcdctl lease grant 86400 | cut -d ' ' -f 2)"
    if has dj; then
        login /dj/show.mp3 bob dj create /dj/show.mp3 bob --priority 5
        radioctl cluster set hold 40s
        radioctl hook add node-down http://client/hook
        sound kept.wav 0.1
        radioctl put-file kept.wav
        radioctl put-file kept.wav --name deleted.wav
        radioctl create-mount /night.mp3 --fallback file:kept.wav,silence
    fi
}

log_tail() {
    etcdctl put app/history third
    etcdctl del app/deleted
    login /tail.mp3 source create-mount /tail.mp3
    radioctl edit-mount /live.mp3 --description 'edited after the snapshot'
    radioctl token revoke "$(radioctl -o json token create --role learner --ttl 7d | field id)"
    if has dj; then
        sound tail.wav 0.2
        radioctl put-file tail.wav
        radioctl delete-file deleted.wav --yes
        radioctl cluster set dns-ttl 20s
    fi

    # A release may write these to its log and reject them only when it applies them. They must stay rejected.
    local valid
    valid=$(etcdctl get autoradio/mounts/live.mp3 --print-value-only)
    rejected etcdctl put autoradio/mounts/live.mp3 '{"title":"no login"}'
    rejected etcdctl put autoradio/mounts/live.mp3 'not JSON'
    rejected etcdctl put autoradio/mounts/live.mp3 "${valid/\{/\{\"unknown\":1,}"
    rejected etcdctl put autoradio/mounts/live.mp3 "${valid/3000/999999}"
    rejected etcdctl put autoradio/mounts/metrics "$valid"
    rejected radioctl edit-mount /dj/show.mp3 --max-listeners 0
    rejected radioctl create-mount /rejected.mp3 --max-listeners 0
    rejected txn 'put app/rejected 1' 'put autoradio/mounts/tail.mp3 broken'
    rejected etcdctl put app/rejected 2 --lease 1234

    radioctl auth enable
    rejected etcdctl --user app:app-password put other/rejected 3
    rejected etcdctl --user app:app-password del autoradio/mounts/live.mp3
    ETCDCTL_USER=app:app-password rejected txn 'put app/rejected 4' 'put other/rejected 4'
    local op=(radioctl --server 127.0.0.1 --user op --password-file op.password)
    rejected "${op[@]}" edit-mount /live.mp3 --genre rejected
    "${op[@]}" edit-mount /dj/show.mp3 --genre accepted
    # Some releases accept this from an operator, and later ones do not. The outcome must stay what it was.
    local relay='"relay":{"urls":["http://client/live.mp3"],"on_demand":true,"allow_private":true}'
    etcdctl --user "op:$(<op.password)" put autoradio/mounts/dj/relay.mp3 "${valid/\"relay\":null/$relay}" || echo rejected
    # Its revision shows whether any rejected write was applied.
    etcdctl --user app:app-password put app/last value
}

case ${1:-} in
accepted) accepted ;;
tail) log_tail ;;
*) echo "usage: populate.sh accepted|tail" >&2 && exit 2 ;;
esac
