#!/usr/bin/env bash
# Sends every kind of write to one node: every-command.sh ROUND. The round, 1 to 99, keeps names apart.
# Founding, joining, node leases and feature levels are commands that the nodes send themselves.
set -euo pipefail
round=$1

rejected() {
    if "$@"; then
        echo "expected a rejection: $*" >&2
        exit 1
    fi
}

lease=$(etcdctl lease grant 600 | cut -d ' ' -f 2)
etcdctl put leased value --lease "$lease"
etcdctl lease revoke "$lease"
member=$(etcdctl member add spare --learner --peer-urls "https://10.77.0.9:$((3000 + round))" | awk 'NR == 1 { print $2 }')
etcdctl member remove "$member"
# Only once, so that later rounds leave history that the members must agree on.
if ((round == 1)); then
    etcdctl compact "$(etcdctl put a/1 value -w fields | awk '/"Revision"/ { print $3 }')"
fi
etcdctl put a/2 value
etcdctl del a/ --prefix
etcdctl lock lock true
etcdctl role add role
etcdctl role grant-permission role read a
etcdctl role delete role
curl --silent --show-error --fail --data '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"1"}' \
    http://127.0.0.1:2379/v3/maintenance/alarm
etcdctl alarm disarm

radioctl create-mount "/m$round" --title Title --fallback silence
radioctl dj create "/m$round" anna --priority 3
radioctl reset-password "/m$round" --yes
radioctl create-transcoding-mount "/t$round" --source "/m$round" --codec mp3
radioctl delete-mount "/t$round" --yes
radioctl create-mount "/r$round" --relay "http://client/live.mp3?token=secret$round" --relay-on-demand --allow-private
radioctl delete-mount "/r$round" --yes
if ((round > 1)); then
    # This mount was created at another node, or by another version.
    radioctl edit-mount /m1 --genre "genre$round"
fi
rejected etcdctl put "autoradio/mounts/m$round" '{"title":"no login"}'
rejected radioctl edit-mount "/m$round" --max-listeners 0
for seconds in 1 2; do
    ffmpeg -v error -nostdin -y -f lavfi -i "sine=$((400 + round)):r=8000" -t "$seconds" sound.wav
    radioctl put-file sound.wav --name "kept$round.wav"
done
radioctl put-file sound.wav
radioctl delete-file sound.wav --yes
radioctl drain host2
radioctl undrain host2
radioctl cluster set hold "$((40 + round))s"
radioctl token create
radioctl user add "user$round" --role viewer
