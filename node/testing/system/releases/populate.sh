#!/usr/bin/env bash
# Fills a cluster for a release's fixtures: populate.sh accepted, then (after a snapshot) populate.sh tail.
# radioctl and etcdctl must reach a node of that release, whose address is $NODE. Source logins are appended to ./logins,
# and the variables that reports.txt uses to ./variables.
set -euo pipefail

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

# remember NAME VALUE: sets a variable for the next stage and for reports.txt.
remember() {
    [[ -n $2 && $2 != null ]] || { echo "no value for $1" >&2 && exit 1; }
    printf '%s=%q\n' "$1" "$2" >>variables
    export "$1=$2"
}

now_ms() { date +%s%3N; }

# session JSON: logs in to the console, and prints the cookie.
session() {
    curl --silent --show-error --fail --output /dev/null --dump-header - --json "$1" "http://$NODE/api/v1/session" |
        sed -n 's/^set-cookie: \([^;]*\);.*/\1/Ip'
}

api_token() { radioctl -o json api-token create "$@" | jq --raw-output .token; }

# show MOUNT USER PASSWORD TITLE: sends eight seconds of noise with a title, to one listener who has a signed link.
show() {
    local encoder query
    query=$(radioctl -o json link "$1" | jq --raw-output .link.query)
    ffmpeg -v error -nostdin -re -f lavfi -i anoisesrc=r=22050:d=8 -b:a 16k -write_xing 0 -id3v2_version 0 -f mp3 \
        -content_type audio/mpeg -flush_packets 1 "icecast://$2:$3@$NODE$1" &
    encoder=$!
    until radioctl check --mount "$1" >/dev/null; do
        kill -0 "$encoder"
        sleep 0.1
    done
    curl --silent --show-error --fail --user "$2:$3" --get --data-urlencode "song=$4" \
        "http://$NODE/admin/metadata?mode=updinfo&mount=$1"
    # curl exits with 28 at its time limit.
    curl --silent --fail --location --max-time 2 --output /dev/null --user-agent VLC/3.0 "http://$NODE$1?$query" || (($? == 28))
    wait "$encoder"
}

# Listener rules, DNS records, weekly slots, covers and console logins.
console_and_rules() {
    radioctl cluster set timezone Europe/Berlin
    radioctl cluster set station-name 'Radio X'
    radioctl cluster set insecure-logins true
    radioctl cluster set history-retention 500d
    ffmpeg -v error -nostdin -y -f lavfi -i color=red:s=16x16 -frames:v 1 cover.png
    radioctl put-file cover.png
    radioctl edit-mount /live.mp3 --cover file:cover.png
    radioctl create-mount /hidden.mp3 --hidden --intro file:kept.wav --max-listen-time 2h --convert-sources
    radioctl create-mount /backend.mp3 --auth-url http://client/add --auth-remove-url http://client/remove
    remember MEMBERS_PASSWORD "$(password create-mount /members.mp3 --private --record 3650d --rewind 1h)"
    radioctl listener add /members.mp3 lena --password-from - <<<lena-password
    radioctl ban add 203.0.113.0/24 --reason flooding --until 30d
    radioctl ban add --user-agent streamripper
    radioctl dns add www A 192.0.2.80
    radioctl dns add @ MX 10 mail.example.org --ttl 1h
    remember LINK "$(radioctl -o json link /members.mp3 --expires 7d | jq --raw-output .link.query)"
    remember DORA_PASSWORD "$(password dj create /members.mp3 dora --priority 7)"
    remember OWNER_TOKEN "$(api_token --role owner --name deploy)"
    remember VIEWER_TOKEN "$(api_token --role viewer --name prometheus --expires 90d)"
    remember REVOKED_TOKEN "$(api_token --role owner --name revoked)"
    remember OPERATOR_COOKIE "$(session "{\"username\":\"op\",\"password\":\"$(<op.password)\"}")"
    remember DJ_COOKIE "$(session "{\"username\":\"dora\",\"password\":\"$DORA_PASSWORD\",\"mount\":\"/members.mp3\"}")"
}

# Records a private mount, and two mounts that are then deleted.
first_shows() {
    local mount shows=()
    remember FROM_MS "$(($(now_ms) - 60000))"
    for mount in /gone.mp3 /again.mp3; do
        show "$mount" source "$(password create-mount "$mount" --private --record 3650d)" "First - $mount" &
        shows+=($!)
    done
    show /members.mp3 source "$MEMBERS_PASSWORD" 'Automation - Song é'
    for pid in "${shows[@]}"; do wait "$pid"; done
    radioctl delete-mount /gone.mp3 --yes
    radioctl delete-mount /again.mp3 --yes
}

# Records a DJ's show, and a new mount that has a deleted mount's name.
later_shows() {
    show /again.mp3 source "$(password create-mount /again.mp3 --record 3650d)" 'Second - /again.mp3' &
    show /members.mp3 dora "$DORA_PASSWORD" 'Dora - Live'
    wait $!
    # The node ends a play and a source session a moment after the source has left.
    sleep 5
    remember UNTIL_MS "$(now_ms)"
    remember FROM "$(date --utc --date "@$((FROM_MS / 1000))" +%FT%TZ)"
    remember UNTIL "$(date --utc --date "@$((UNTIL_MS / 1000))" +%FT%TZ)"
    remember MONTH "$(TZ=Europe/Berlin date +%Y-%m)"
}

console_and_rules_tail() {
    radioctl create-transcoding-mount /members.opus --source /members.mp3 --codec opus --bitrate 48
    radioctl dj edit /members.mp3 dora --slot 'Tue 20:00-22:00' --slot 'Sat 23:00-01:00'
    radioctl listener add /members.mp3 ben
    radioctl listener delete /members.mp3 ben --yes
    radioctl dns add @ TXT 'v=spf1 -all'
    radioctl api-token revoke revoked
    remember OPERATOR_TOKEN "$(api_token --role operator --prefix /dj/ --name scheduler)"
    remember OWNER_COOKIE "$(session "{\"link\":\"$(radioctl console | sed -n 's/.*#link=\([^ ]*\).*/\1/p' | head -n 1)\"}")"
}

# Music, playlists, a show with an episode and an upload, an alert and an invitation. None of it goes on air.
music_and_shows() {
    local day
    mkdir -p Jazz
    ffmpeg -v error -nostdin -y -f lavfi -i sine=440:r=8000:d=2 -metadata artist=Anna -metadata title='One é' Jazz/one.flac
    ffmpeg -v error -nostdin -y -f lavfi -i sine=660:r=8000:d=2 Jazz/two.flac
    radioctl library add Jazz
    radioctl playlist create night Jazz --shuffle --seed 7 --crossfade 1s
    radioctl playlist create ids --track Jazz/two.flac --jingle-every 4
    radioctl create-mount /shows.mp3 --latency low
    day=$(TZ=Europe/Berlin date --date '3 days ago' +%F)
    radioctl show create /shows.mp3 Talk --slot "$(LC_ALL=C date --date "$day" +%a) 20:00-21:00" --from "$day" --playlist night \
        --podcast --listen-again --expire 3650d
    radioctl episode replace /shows.mp3 Talk "$day" Jazz/one.flac
    radioctl episode upload /shows.mp3 Talk next Jazz/two.flac
    radioctl alert add json http://client/alert --on missed-show --delay 1h
    radioctl user invite ivy --role viewer
    remember SHOW_DAY "$day"
}

music_and_shows_tail() {
    radioctl library edit Jazz/two.flac --artist Ben --isrc USRC17607839
    radioctl playlist edit night --repeat-artist 10m
    radioctl episode edit /shows.mp3 Talk "$SHOW_DAY" --title 'First é'
    radioctl show cancel /shows.mp3 Talk "$(date --date "$SHOW_DAY + 14 days" +%F)"
}

# await COMMAND…
await() {
    local deadline=$((SECONDS + 60))
    until "$@" >/dev/null; do
        ((SECONDS < deadline)) || { echo "timed out: $*" >&2 && exit 1; }
        sleep 0.2
    done
}

# holds FILTER COMMAND…: whether the radioctl command's output satisfies a jq filter.
holds() { radioctl -o json "${@:2}" | jq --exit-status "$1"; }

# song FILE HZ SECONDS
song() {
    mkdir -p "$(dirname "$1")"
    ffmpeg -v error -nostdin -y -f lavfi -i "sine=$2:r=8000:d=$3" -metadata artist="Artist $2" -metadata title="Song $2" \
        -metadata genre=Pop -metadata date=1985 "$1"
}

# Dayparts, a clock, inserts, a download, cues, aliases, a podcast without broadcasts, and a station's own look.
programme() {
    local server
    song Pop/a.wav 400 60
    song Pop/b.wav 500 60
    song Pop/c.wav 800 60
    song Spots/bakery.wav 1000 2
    radioctl library add Pop Spots
    radioctl library edit Pop/a.wav --start 1s --segue 58s --gain -2 --composer Clara --cover cover.png
    song web/news.wav 250 2
    python3 -m http.server --bind "$NODE" --directory web 8098 &>/dev/null &
    server=$!
    await curl --silent --fail "http://$NODE:8098/news.wav"
    radioctl download add News/latest.wav "http://$NODE:8098/news.wav" --at 05:50 --max-age 7d --allow-private
    await holds '.downloads[0].state == "fresh"' download list
    kill "$server"

    radioctl playlist create pop --folder Pop --genre Pop --year 1980s --requests --repeat-artist off
    radioctl playlist create morning --folder Pop --shuffle --repeat-album 1h --us-limits --slot 'Mon-Fri 06:00-10:00' \
        --first-date 2090-01-01 --exclusive --restart
    radioctl playlist create bakery --folder Spots --insert-in-clocks
    radioctl playlist create hour --clock bakery,pop,pop --requests
    radioctl playlist create news --folder News --insert-at-minutes 0,30 --on-time --first-date 2090-01-01
    radioctl playlist create break --clock bakery --insert-at-times 08:15 --first-date 2090-01-01
    radioctl create-mount /day.mp3 --playout-format mp3 --playout-bitrate 32 --level-djs --station-color '#cc3300' \
        --station-logo file:cover.png
    radioctl dj create /day.mp3 emil --library
    radioctl dj invite /day.mp3 emil
    radioctl show create /day.mp3 News --slot 'Sun 12:00-12:05' --from 2090-01-01 --track News/latest.wav --inserts false
    radioctl show create /day.mp3 Stories --podcast --email stories@example.org --guid 917393e3-1b1e-5cef-ace4-edaa54e1f810
    radioctl episode add /day.mp3 Stories Jazz/one.flac --title Pilot --publish '2026-01-05 18:00' --season 2 --number 14 \
        --guid pilot --cover cover.png
    radioctl alias add :8010/radio.mp3 /day.mp3
    radioctl alias add /feeds/stories /day.mp3 --kind feed --show Stories
    radioctl alert add json http://client/music --on late-music,missing-audio,stale-download --delay 24h
    radioctl cluster set bin-retention 60d
    radioctl cluster set backup-keep last=3,daily=14
}

# The mount plays a spot and a song, which leaves records in the history. It then goes off air with a request and a pin in its queue.
programme_on_air() {
    local request
    remember DAY_FROM "$(date --utc --date '1 minute ago' +%FT%TZ)"
    radioctl edit-mount /day.mp3 --playlist hour,morning,news,break
    await holds '.plays != []' history /day.mp3
    request=$(curl --silent --show-error --fail "http://$NODE/api/station/day_mp3/requests" | jq --raw-output '.[-1].request_url')
    curl --silent --show-error --fail --request POST "http://$NODE$request"
    radioctl queue /day.mp3 pin Pop/b.wav --at 6d
    # The history drops a play of less than a second.
    sleep 2
    radioctl edit-mount /day.mp3 --clear playlist
    radioctl queue /day.mp3 skip
    await holds '.entries | any(.kind == "playlist" and (.continues | not))' timeline /day.mp3
    remember DAY_UNTIL "$(date --utc +%FT%TZ)"
}

# One item of each kind, and a track's earlier audio.
fill_bin() {
    song Old/old.wav 320 1
    radioctl library add Old
    song Old/old.wav 640 1
    radioctl library add Old
    radioctl playlist create old Old
    radioctl playlist delete old --yes
    radioctl library delete Old/old.wav --yes
    radioctl episode add /day.mp3 Stories Jazz/two.flac --title Deleted
    radioctl episode delete /day.mp3 Stories latest --yes
    radioctl show create /day.mp3 Old --podcast
    radioctl show delete /day.mp3 Old --yes
    radioctl dj create /day.mp3 otto
    radioctl dj delete /day.mp3 otto --yes
}

# The recorder adds a second run to this backup. Only the first has the playlist.
first_backup_run() {
    radioctl playlist create purged Jazz
    radioctl backup --to full-backup
    radioctl playlist delete purged --yes --purge
}

accepted() {
    login /live.mp3 source create-mount /live.mp3 --title 'Radio "X" é' --genre jazz --burst 3s --hold 45s --max-listeners 77
    login /dj/show.mp3 anna create-mount /dj/show.mp3 --username anna --public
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
    login /dj/show.mp3 bob dj create /dj/show.mp3 bob --priority 5
    radioctl cluster set hold 40s
    radioctl hook add node-down http://client/hook
    sound kept.wav 0.1
    radioctl put-file kept.wav
    radioctl put-file kept.wav --name deleted.wav
    radioctl create-mount /night.mp3 --fallback file:kept.wav,silence
    console_and_rules
    first_shows
    music_and_shows
    programme
}

log_tail() {
    # These come first: a node writes a snapshot soon after a file is deleted, and that would end the log's tail.
    programme_on_air
    fill_bin
    etcdctl put app/history third
    etcdctl del app/deleted
    login /tail.mp3 source create-mount /tail.mp3
    radioctl edit-mount /live.mp3 --description 'edited after the snapshot'
    radioctl token revoke "$(radioctl -o json token create --role learner --ttl 7d | field id)"
    sound tail.wav 0.2
    radioctl put-file tail.wav
    radioctl delete-file deleted.wav --yes
    radioctl cluster set dns-ttl 20s
    later_shows
    console_and_rules_tail
    music_and_shows_tail
    first_backup_run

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

touch variables
# shellcheck source=/dev/null
. ./variables

case ${1:-} in
accepted) accepted ;;
tail) log_tail ;;
*) echo "usage: populate.sh accepted|tail" >&2 && exit 2 ;;
esac
