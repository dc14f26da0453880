#!/usr/bin/env bash
# Uses one node as a station's scripts do, and prints what they would read: scenario.sh COMMIT
# It runs the parts for all releases through COMMIT. radioctl must reach a new node, whose address is $NODE.
# Each observation is a name, an exit code, standard output and standard error, each followed by a NUL.
# After a change, record each release again with scripts/record-release COMMIT --values.
set -euo pipefail
release=$1
inputs=$(dirname "$0")
phase=''
declare -A password=() job=()
exec 3>&1 >&2

stop() {
    kill "${job[$1]}"
    # The exit code only reflects the signal.
    wait "${job[$1]}" || true
    unset "job[$1]"
}

stop_all() { for name in "${!job[@]}"; do stop "$name"; done; }
trap stop_all EXIT

# start NAME COMMAND…: runs a command in the background, with its output in NAME.out and NAME.err.
start() {
    # The background job opens its file later. Until then, a caller would read the output of the previous job.
    : >"$1.out"
    "${@:2}" >"$1.out" 2>"$1.err" 3>&- &
    job[$1]=$!
}

# observe_as NAME COMMAND…
observe_as() {
    local code=0
    "${@:2}" >out 2>err </dev/null || code=$?
    printf '%s\0' "$phase: $1" "$code" "$(<out)" "$(<err)" >&3
}

observe() { observe_as "$*" "$@"; }

ctl() { radioctl -o json "$@"; }

# Tables and sentences are for people, so only the exit code counts.
quiet() { "$@" >/dev/null; }

# await FILTER COMMAND…: waits until the command's JSON output satisfies a jq filter.
await() {
    local deadline=$((SECONDS + 40))
    until jq --exit-status --null-input "input | $1" <("${@:2}" 2>&1) >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { echo "timed out in '$phase': $1 on ${*:2}: $("${@:2}")" && exit 1; }
        sleep 0.2
    done
}

# get PATH [CURL-OPTION…]: the status, the media type and the body of a response. XML becomes an object of its text elements.
get() {
    local head
    head=$(curl --silent --show-error --output body --write-out '%{http_code} %{content_type}' "${@:2}" "http://$NODE$1")
    jq --raw-input --slurp --arg head "$head" '($head | split(";")[0] | split(" ")) as [$status, $type]
        | {status: $status | tonumber, type: $type, body: (
            if $type | endswith("json") then fromjson
            elif $type | endswith("xml") then [scan("<([\\w-]+)>([^<]*)</") | {(.[0]): .[1]}] | add
            elif $status == "200" then . else null end)}' body
}

as_source() { get "$1" --user "source:${password[/live.mp3]}"; }

api() { get "/api/v1/$1" --oauth2-bearer "$token" "${@:2}"; }

# The headers that describe a stream.
stream_headers() {
    curl --silent --show-error --head --header 'Icy-MetaData: 1' "http://$NODE$1" |
        jq --raw-input --slurp '[scan("(?i)\\n(ic[ey]-[\\w-]+|content-type): *([^\\r]*)") | {(.[0] | ascii_downcase): .[1]}] | add'
}

# metrics PORT: each sample by its name and labels. The buckets of histograms hold measured times.
metrics() {
    curl --silent --show-error --fail "http://$NODE:$1/metrics" | sed '/^#/d; /_bucket{/d; s/"//g; s/server_id=[0-9a-f]*/server_id/' |
        jq --raw-input --null-input '[inputs | split(" ") | {(.[0]): .[1] | tonumber}] | add'
}

# events FILE: the events in a fixed order, how many of them a receiver keeps that drops duplicates, and how many mounts'
# sources went down with the id that they came up with.
events() {
    jq --slurp '{events: map(.name = "\(.event) \(.mount)") | sort_by(.name), kept: unique_by([.event, .id]) | length,
        paired: map(select(.event | startswith("source-"))) | group_by([.mount, .id]) | map(select(length == 2)) | length}' "$1"
}

# create MOUNT OPTION…
create() {
    observe ctl create-mount "$@"
    password[$1]=$(jq --raw-output .password out)
}

# encode NAME FILE MOUNT…: sends a file in real time, as one encoder that opens all the mounts at once.
encode() {
    local mount outputs=() format=(-f mp3 -write_xing 0 -id3v2_version 0 -content_type audio/mpeg)
    [[ $2 != *.ts ]] || format=(-f mpegts -content_type video/mp2t)
    for mount in "${@:3}"; do
        outputs+=(-c copy "${format[@]}" -flush_packets 1 -user_agent Encoder/1 -ice_name Studio -ice_genre Pop
            "icecast://source:${password[$mount]}@$NODE:80$mount")
    done
    start "$1" ffmpeg -v error -nostdin -re -stream_loop -1 -i "$2" "${outputs[@]}"
}

# What monitoring reads.
health() {
    observe quiet radioctl status
    observe quiet radioctl check
    observe_as 'health in status' eval 'ctl status | jq "{health, problems: .problems | length}"'
    observe_as 'health in /status.json' eval 'get /status.json | jq ".body.cluster | {health, problems: .problems | length}"'
    observe_as 'health in metrics' eval 'metrics 80 | jq "{autoradio_problems, autoradio_quorum}"'
    observe get /healthz
}

# ff069e2 has no --yes for this command, and 5b3473c needs it.
reset_password() { ctl reset-password "$1" --yes 2>/dev/null || ctl reset-password "$1"; }

configuration() {
    phase=configuration
    create /live.mp3 --burst 2s --hold 5s --max-listeners 9 --description 'About é'
    create /other.mp3 --username anna --public --title Other --genre Jazz --url http://example.org/
    observe ctl create-mount /live.mp3
    observe ctl create-mount nonsense
    observe ctl edit-mount /other.mp3 --public=false --clear genre,url
    observe ctl edit-mount /other.mp3 --max-listeners 0
    observe ctl show-mount /missing.mp3
    observe reset_password /other.mp3
    observe ctl list
    observe ctl delete-mount /other.mp3 --yes
    observe ctl user add vera --role viewer
    observe ctl user add op --role operator --prefix /dj/
    observe ctl user list
    observe ctl token create --ttl 1h --role learner
    observe ctl token list
    observe ctl node list
    observe ctl drain missing
    observe ctl no-such-command
    observe ctl --server 127.0.0.1:1 status
    observe ctl audit -n 7
    observe etcdctl put app/key value -w json
    observe etcdctl get app/key -w json
    observe get /live.mp3
    observe get /missing.mp3
}

# Whether a mount can have a path.
can_create() { quiet radioctl create-mount "$1" && quiet radioctl delete-mount "$1" --yes; }

paths() {
    phase=paths
    for path in /{.well-known,_stream,admin,api,debug,healthz,metrics,static}/x.mp3 /{admin.cgi,favicon.ico,metrics,readyz} \
        /{player.html,player.js,robots.txt,status.xsl,status.json,stats,7.html,x.m3u,x.m3u8,x.hls/1.mp3}; do
        observe can_create "$path"
    done
}

on_air() {
    phase='on air'
    ffmpeg -v error -nostdin -f lavfi -i anoisesrc=r=48000:d=6:s=7 -ac 2 -b:a 64k noise.mp3
    encode live noise.mp3 /live.mp3
    await .mount.origin ctl show-mount /live.mp3
    start listener curl --silent --show-error --user-agent VLC/3.0 "http://$NODE/live.mp3"
    observe as_source '/admin/metadata?mode=updinfo&mount=/live.mp3&song=Artist%20-%20Song'
    await '.mounts[0] | .listeners == 1 and .bitrate_bits_per_s > 0 and .title == "Artist - Song"' ctl status
    observe ctl status
    observe ctl show-mount /live.mp3
    observe metrics 2379
    for path in /status.json /status-json.xsl /healthz /live.mp3.{m3u,pls,xspf}; do observe get "$path"; done
    observe stream_headers /live.mp3
    observe get '/admin/metadata?mode=updinfo&mount=/live.mp3&song=Wrong' --user source:wrong
}

panels() {
    phase=panels
    for path in /7.html /stats '/stats?json=1' /currentsong '/listen.pls?sid=1'; do observe get "$path"; done
    for path in stats listmounts listclients; do observe as_source "/admin/$path?mount=/live.mp3"; done
    observe quiet radioctl check --mount /live.mp3
    observe quiet radioctl check --mount /missing.mp3
    observe ctl route explain 203.0.113.9 /live.mp3
    observe ctl cluster set hold 40s
    observe ctl cluster show
    observe ctl dj create /live.mp3 anna --priority 3 --from 2090-01-01T00:00Z --until 2091-01-01T00:00Z
    observe ctl dj list /live.mp3
    ffmpeg -v error -nostdin -f lavfi -i anullsrc=r=8000:cl=mono -t 0.1 -bitexact sound.wav
    observe ctl put-file sound.wav
    observe ctl delete-file sound.wav --yes
}

# The fields of a command's JSON output, which show what a synonym stands for.
fields() { ctl "$@" | jq 'map_values(type)'; }

synonyms() {
    phase=synonyms
    local words
    for words in mount mounts streams sources ls 'mount ls' nodes member members servers peers list-nodes users tokens \
        hooks webhook webhooks 'djs /live.mp3' settings config 'cluster get' health stats \
        'mount add /s.mp3' 'mount info /s.mp3' 'get-mount /s.mp3' 'mount set /s.mp3 --genre g' \
        'update-mount /s.mp3 --genre h' 'remove-mount /s.mp3 --yes' 'new-mount /s.mp3' 'mount rm /s.mp3 --yes' \
        'user new sam --role viewer' 'user del sam --yes' 'dj remove /live.mp3 anna --yes'; do
        # shellcheck disable=SC2086 # The words are separate arguments.
        observe fields $words
    done
    for words in top watch 'stats --watch'; do
        # shellcheck disable=SC2086
        start watch radioctl -o json $words
        await . cat watch.out
        stop watch
        observe_as "fields $words" jq --null-input 'input | map_values(type)' watch.out
    done
}

mount_events() {
    phase=events
    local event mount mounts=(/m{1..8}.mp3)
    start webhooks python3 "$inputs/webhook-receiver.py" "$NODE" 8099
    start events radioctl -o json events
    for mount in "${mounts[@]}"; do password[$mount]=$(ctl create-mount "$mount" | jq --raw-output .password); done
    for event in source-up source-down title listener-in listener-out; do observe ctl hook add "$event" "http://$NODE:8099/"; done
    observe ctl hook list
    # radioctl reports on standard error when it receives events.
    await '. > 0' stat --format %s events.err
    encode together noise.mp3 "${mounts[@]}"
    await '.events | length == 8' events events.out
    curl --silent --show-error --fail --output /dev/null --user "source:${password[/m1.mp3]}" \
        "http://$NODE/admin/metadata?mode=updinfo&mount=/m1.mp3&song=Title"
    start visitor curl --silent --show-error --user-agent Visitor/1 "http://$NODE/m1.mp3"
    await '.events | length == 10' events events.out
    stop visitor
    await '.events | length == 11' events events.out
    stop together
    for name in events webhooks; do
        await '.events | length >= 19' events "$name.out"
        # The receiver keeps running, because the status would list the later events as failed deliveries.
        [[ $name == webhooks ]] || stop "$name"
        observe events "$name.out"
    done
    for mount in "${mounts[@]}"; do quiet radioctl delete-mount "$mount" --yes; done
}

# Players can play this stream, although it cannot be HLS.
video_with_mp2() {
    phase='MPEG-TS with MP2'
    ffmpeg -v error -nostdin -f lavfi -i testsrc=s=64x36:r=10:d=60 -f lavfi -i sine=d=60 -c:v libx264 -preset ultrafast \
        -g 10 -pix_fmt yuv420p -c:a mp2 -b:a 64k tv.ts
    create /tv.ts
    encode tv tv.ts /tv.ts
    await .mount.origin ctl show-mount /tv.ts
    observe_as 'bytes played' eval "head -c 40000 <(curl --silent http://$NODE/tv.ts) | wc -c"
    health
    stop tv
    quiet radioctl delete-mount /tv.ts --yes
    await '.health == "healthy"' ctl status
}

silent_source() {
    phase='silent source'
    ffmpeg -v error -nostdin -f lavfi -i anullsrc=r=48000 -t 6 -b:a 64k silence.mp3
    create /silent.mp3 --silence-after 1s
    encode silent silence.mp3 /silent.mp3
    await '.autoradio_sources_silent_total == 1' metrics 80
    # The next load report carries the result to every status view.
    sleep 1.5
    health
    stop silent
    quiet radioctl delete-mount /silent.mp3 --yes
    await '.health == "healthy"' ctl status
}

files_of_mounts() {
    phase=apply
    printf '%s\n' '["/a.mp3"]' 'title = "A"' 'burst = "3s"' 'fallback = ["silence"]' 'fallback-after = "4s"' '["/low.mp3"]' \
        'transcode = { source = "/a.mp3", codec = "mp3", bitrate = 64, samplerate = 22050, channels = 1 }' >transcode.toml
    printf '%s\n' '["/b.mp3"]' '["/debug/x.mp3"]' >debug.toml
    echo '<icecast><authentication><source-password>long-password</source-password></authentication>
        <mount><mount-name>/imported.mp3</mount-name><max-listeners>5</max-listeners></mount></icecast>' >icecast.xml
    observe ctl apply -f transcode.toml
    observe ctl apply -f debug.toml
    observe_as 'mounts after apply' eval 'ctl list-mounts | jq "[.mounts[] | {name, settings}]"'
    observe ctl create-transcoding-mount /low.opus --source /live.mp3 --codec opus --bitrate 48
    for mount in /low.opus /low.mp3 /a.mp3 /b.mp3 /debug/x.mp3; do
        # A release that rejected debug.toml has no such mount.
        radioctl delete-mount "$mount" --yes || (($? == 3))
    done
    observe ctl import icecast.xml --dry-run
}

listener_rules() {
    phase='listener rules'
    create /members.mp3 --private --hidden --record 1d --max-listen-time 1h
    observe ctl listener add /members.mp3 lena
    observe_as link eval 'ctl link /members.mp3 --expires 1h | sed --regexp-extended "s/[0-9a-f]{64}/HEX/"'
    observe ctl ban add 203.0.113.0/24 --reason flooding
    observe ctl dns add www A 192.0.2.80
    observe ctl dj create /members.mp3 dora --slot 'Tue 20:00-22:00'
    observe get /members.mp3
    observe get /members.mp3.m3u8
    observe ctl recording list /members.mp3
    for noun in listeners account accounts; do observe ctl "$noun" /members.mp3; done
    observe ctl bans
}

http_api() {
    phase='HTTP API'
    quiet radioctl cluster set insecure-logins true
    observe ctl api-token create --role owner --name tests
    token=$(jq --raw-output .token out)
    for route in session status mounts mounts/live.mp3{,/source,/listeners,/plays} mounts/members.mp3/{djs,accounts} \
        mounts/missing.mp3 sources nodes settings/hold bans files hooks users api-tokens auth; do
        observe api "$route"
    done
    observe api mounts --json '{"name": "/api.mp3", "settings": {"title": "Night"}}'
    observe api mounts --json '{"name": "/api.mp3"}'
    observe api mounts/api.mp3 --request PATCH --json '{"settings": {"genre": "Jazz"}, "clear": ["title"]}'
    observe api mounts/api.mp3 --request DELETE
    observe get /api/v1/mounts
    observe get /api/nowplaying
    observe ctl stats --mount /live.mp3 --by player
    observe ctl history /live.mp3
}

music_and_shows() {
    phase='music and shows'
    ffmpeg -v error -nostdin -f lavfi -i sine=r=8000:d=2 -metadata artist=Anna -metadata title=One -bitexact one.flac
    quiet radioctl library add one.flac
    observe ctl library list
    observe ctl playlist create night --shuffle --seed 7
    create /shows.mp3 --latency low
    observe ctl show create /shows.mp3 Talk --slot 'Tue 20:00-22:00' --from 2090-01-01 --playlist night
    observe ctl show week /shows.mp3 --from 2090-01-01
    observe ctl playlist delete night --yes
    observe ctl alert add json "http://$NODE:8099/" --on missed-show
}

programme() {
    phase=programme
    observe ctl playlist create morning --seed 7 --genre Pop --year 1980s --slot 'Mon-Fri 06:00-10:00' --exclusive --requests
    observe ctl playlist create news --seed 7 --track one.flac --insert-at-minutes 0 --on-time
    observe ctl playlist create hour --seed 7 --clock morning,morning
    observe ctl playlist delete morning --yes
    observe ctl alias add /old/radio.mp3 /live.mp3
    observe stream_headers /old/radio.mp3
    observe ctl spots /shows.mp3
    observe ctl library delete one.flac --yes
    observe_as 'bin list' eval 'ctl bin list | jq ".items | map({kind, name, mount, deleted_by})"'
    observe_as 'bin restore' eval 'ctl bin restore tracks | jq ".items | map({kind, name, state})"'
}

configuration
paths
on_air
[[ $release != ff069e2 ]] || exit 0
panels
synonyms
mount_events
video_with_mp2
silent_source
files_of_mounts
[[ $release != 5b3473c ]] || exit 0
listener_rules
http_api
[[ $release != 51ec895f ]] || exit 0
music_and_shows
[[ $release != 1dc883a1 && $release != df3d4283 ]] || exit 0
programme
[[ $release != 06088e0b ]] || exit 0
