# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# Shows that the packaged service confines ffmpeg.

# Stands in for an ffmpeg that a crafted file has taken over. Its last line reaches the uploader as the reason.
readonly FFMPEG_PROBE='#!/bin/bash
try() { if (eval "$2") &>/dev/null; then echo -n "$1=open "; else echo -n "$1=closed "; fi; }
{
    try input "head -c 1 /proc/self/fd/0"
    try store "head -c 1 STORE_FILE"
    try key "head -c 1 /var/lib/autoradio/tls/ca.key"
    try folder "ls /var/lib/autoradio"
    try network "exec 3<>/dev/tcp/127.0.0.1/80"
    echo
} >&2
exit 1'

part_confine() {
    step "ffmpeg can read its input, but neither the store nor the CA's key"
    run 1 'find /var/lib/autoradio/raft -type f -size +0 | head -n 1' '^/var/lib'
    typed=${FFMPEG_PROBE/STORE_FILE/$said} run 1 'cat >/usr/local/bin/ffmpeg && chmod 755 /usr/local/bin/ffmpeg'
    run 1 '/usr/bin/ffmpeg -v error -f lavfi -i sine=duration=20 /tmp/tone.flac'
    # Outside the sandbox, the service's user reaches all of it.
    run 1 '! runuser -u autoradio /usr/local/bin/ffmpeg </tmp/tone.flac' \
        'input=open store=open key=open folder=open network=open'
    run 1 '! radioctl library add /tmp/tone.flac' 'input=open store=closed key=closed folder=closed network=closed'
    run 1 'rm /usr/local/bin/ffmpeg'

    step "the confined ffmpeg measures an upload, and plays it out"
    run 1 'radioctl doctor | grep ffmpeg || true' 'confined'
    run 1 'radioctl library add /tmp/tone.flac && radioctl playlist create tone tone.flac'
    run 1 'radioctl create-mount /tone.mp3 --playlist tone >/dev/null'
    hear http://host2/tone.mp3
    run 1 'radioctl delete-mount --yes /tone.mp3 && radioctl playlist delete --yes tone'
    run 1 'radioctl library delete --yes tone.flac && radioctl bin empty --yes'
}
