# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# A whole station of the previous release is upgraded by apt while it is on air. previous_verdict.py judges the audio.

readonly LIST_TITLES='radioctl -o csv history /kept.mp3 | grep -oE "Before-.|During|After" | uniq | xargs'
readonly COUNT_SESSIONS='radioctl -o json stats --mount /kept.mp3 --by mount | grep -m 1 -oP "\"sessions\": *\K[0-9]+"'
# One line for each stored value, and for the length of each list. A later version may add fields and settings. It also
# measures the tracks' silences again, and with them their lengths. previous_check_defaults has the changed defaults.
# The as-run log takes the jingles' time out of the songs, so their starts and lengths are left out.
readonly FLATTEN='del(.. | objects | .answered_by, .etag, .feed_problems, .convert_sources, .expire_s)
    | del(.episode[]?.episodes[] | select(.show_name == "Live") | .expires_ms, .kept_until_ms)
    | del(.plays[]?.plays[] | .start, .start_ms, .length_s)
    | del((.library, .playlist) | .. | objects | .length_ms, .leading_silence_ms, .trailing_silence_ms)
    | if .mounts then .mounts[].mounts[] |= {name, username, settings} else . end
    | if .settings then .settings |= INDEX(.[].settings[]; .name) | .settings[] |= .value else . end
    | paths as $path | getpath($path) | select(type != "object")
    | "\($path | join(".")) = \(if type == "array" then length else tojson end)"'

part_previous() {
    local evidence began ends background=() listeners password='' old new origin n
    local -A passwords records
    compgen -G "$PACKAGES/previous/autoradio-server_*.deb" >/dev/null ||
        fail "pass --previous with a folder that has the previous release's package"
    old=$(package_version "$PACKAGES/previous") new=$(package_version "$PACKAGES")
    evidence=$(mktemp -d /var/tmp/autoradio-previous.XXXXXX)
    ln -s "$MUSIC" "$evidence/music"

    step "three hosts install $old from the repository that has $new; evidence in $evidence"
    scripts/build-apt-repo file:/srv/autoradio "$PACKAGES/previous" "$WORK/apt"
    together "provision repository && apt-get install autoradio-server=$old && systemctl disable --now icecast2" 1 2 3
    if [[ -n $etcdctl ]]; then
        follow docs/migrating/etcd.md 'Create a cluster with etcdctl'
        all_healthy
    else
        form_cluster
    fi
    previous_station
    previous_shows
    previous_audience
    previous_list_records
    long_run 1 'radioctl backup --to /mnt/share/before'
    previous_records 1 >"$evidence/before"

    # etcd's steps name the first node node1.
    run 1 'radioctl -o json show-mount /live.mp3' '"origin": "[a-z]+([1-3])'
    origin=${BASH_REMATCH[1]}
    step "host$origin, which plays the music, is upgraded and goes back"
    previous_install "$new" 'apt-get update && apt-get upgrade' "$origin"
    previous_compare "$origin" upgraded
    previous_install "$old" "apt-get install --allow-downgrades autoradio-server=$old" "$origin"
    previous_compare "$origin" returned

    step "apt upgrade on all hosts at once"
    previous_install "$new" 'apt-get update && apt-get upgrade' 1 2 3
    set_title After
    step "the new version reads the tracks again, continues the backup, and has every record"
    previous_await_genres
    long_run 1 "radioctl backup --to $STATION_BACKUP"
    for n in 1 2 3; do previous_compare "$n" "after-host$n"; done
    previous_judge_audience
    previous_check_defaults
    previous_check_access
    kill "${background[@]}"

    step "a new cluster of $new is restored from the backup of $old"
    together 'systemctl stop autoradio-node.socket autoradio-node && find /var/lib/autoradio -mindepth 1 -delete' 1 2 3
    together 'rm -f /etc/default/etcd' 1 2 3
    run 2 'systemctl start autoradio-node'
    long_run 2 'radioctl restore --from /mnt/share/before'
    # A new cluster starts with the nightly backup turned off.
    sed -i '/^settings\.backup = /d' "$evidence/before"
    previous_compare 2 restored
    rm -r "$evidence"
}

# package_version FOLDER
package_version() {
    dpkg-deb --field "$1"/autoradio-server_*_"$(dpkg --print-architecture)".deb Version
}

# previous_install VERSION COMMAND N…: runs the command on these hosts at once, after which their daemons are of that version.
previous_install() {
    local n start=$EPOCHREALTIME
    together "$2" "${@:3}"
    for n in "${@:3}"; do
        await "$n" "dpkg-query --show autoradio-server && readlink /proc/\$($MAIN_PID)/exe" "$1./usr/bin/autoradio-node\$"
    done
    all_healthy
    soak_note install "$1" "$start" "${*:3}"
}

# The leader reads about one track a second. It goes on with the rest during the later steps.
previous_await_genres() {
    local count
    for count in {10..100..10}; do
        await 1 "test \$(radioctl -o json library list | grep -c '\"genre\": \"') -ge $count" >/dev/null
    done
}

previous_station() {
    step "the station"
    local dj
    cp -r "$MUSIC"/library/{Music,Mix,IDs} "$WORK/1/root/root"
    long_run 1 'radioctl library add Music Mix IDs'
    delay_hosts "$STATION_RTT_MS"
    run 1 'radioctl library edit "Mix/Song 0.mp3" --artist "Edited é" --isrc USRC17607839'
    run 1 'radioctl playlist create music --folder Music --shuffle'
    run 1 'radioctl playlist create mix --folder Mix --crossfade 1s'
    run 1 'radioctl playlist create ids --folder IDs --jingle-every 2'
    run 1 'radioctl create-mount /live.mp3 --playlist music,ids --record 2d --title "Radio X" --convert-sources=false'
    run 1 'radioctl create-transcoding-mount /low.mp3 --source /live.mp3 --codec mp3 --bitrate 64'
    for dj in anna 'bob --priority 10 --slot "Tue 20:00-22:00"' 'carl --priority 10'; do
        run 1 "radioctl -o json dj create /live.mp3 $dj" '"password": "([^"]+)"'
        passwords[${dj%% *}]=${BASH_REMATCH[1]}
    done
    run 1 'radioctl -o json user add olga --role operator --prefix /live' '"password": "([^"]+)"'
    passwords[olga]=${BASH_REMATCH[1]}
    run 1 'radioctl user invite ivy --role viewer'
    run 1 'radioctl -o json api-token create --role owner --name deploy' '"token": "([^"]+)"'
    passwords[deploy]=${BASH_REMATCH[1]}
    run 1 'radioctl cluster set station-name "Radio X" && radioctl dns add www A 192.0.2.80 && radioctl ban add 203.0.113.0/24'
    soak_python receiver &
    background+=($!)
    run 1 'radioctl alert add json http://192.0.2.100:9000/default'
    station_allow_backups 1 2 3
    all_healthy
    run 1 "radioctl cluster set backup $STATION_BACKUP"
    await 1 'radioctl check --mount /live.mp3'
}

# A DJ and a playlist are on air for one minute each, and leave their episodes.
previous_shows() {
    step "two shows"
    local start=$(((EPOCHSECONDS + 80) / 60 * 60))
    run 1 "radioctl show create /live.mp3 Live --dj anna --podcast --slot '$(minute_slot "$start")'"
    run 1 "radioctl show create /live.mp3 Mix --playlist mix --listen-again --slot '$(minute_slot $((start + 60)))'"
    sleep_until $((start - 5))
    # The node disconnects her at the show's end.
    run you "! ffmpeg -nostdin -v error -re -i $MUSIC/anna.mp3 -c copy -content_type audio/mpeg -f mp3 \
        icecast://anna:${passwords[anna]}@host2/live.mp3"
    run 1 'radioctl episode upload /live.mp3 Live next "Mix/Song 100.flac"'
    await 1 'radioctl episode edit /live.mp3 Live latest --title "First é"'
    sleep_until $((start + 120))
    await 1 'radioctl episode get /live.mp3 Mix latest | wc -c' '^[0-9]{6}'
}

minute_slot() {
    echo "$(date -ud "@$1" '+%a %R')-$(date -ud "@$(($1 + 60))" +%R)"
}

previous_audience() {
    step "listeners of the music and of its second bit rate; an encoder with titles, 30 listeners who stay and 3 who leave"
    local n
    began=$EPOCHSECONDS
    soak_python listeners "$seed" live.mp3 low.mp3 &
    listeners=$!
    as_reader 1 'radioctl create-mount /kept.mp3 --record 1d'
    /usr/bin/python3 scripts/hosts/crowd.py /kept.mp3 "$password" 30 host2 host1 host2 host3 &>"$WORK/you/crowd" &
    # shellcheck disable=SC2034 # for dismiss_crowd
    crowd=$!
    await you 'cat crowd' '^listening'
    for n in 1 2 3; do
        set_title "Before-$n"
        run you "curl -s --max-time 3 --user-agent visitor$n http://host$n/_stream/kept.mp3 | wc -c" '^[0-9]{4}'
    done
    set_title During
    # The records up to this time must never change. A play or a session that began before it has to end first.
    ends=$EPOCHSECONDS
    await 1 "$COUNT_SESSIONS" '^33$'
    await 1 "$LIST_TITLES" '^Before-1 Before-2 Before-3 During$'
    sleep_until $((ends + 45))
}

set_title() {
    run you "curl -fsS --user source:$password 'http://host2/admin/metadata?mount=/kept.mp3&mode=updinfo&song=$1' >/dev/null"
}

# Fills `records` with commands whose output must stay the same.
previous_list_records() {
    local noun json='radioctl -o json' range recorded_bytes
    range="--from $(date -ud "@$((began - 3600))" +%FT%TZ) --until $(date -ud "@$((ends - 2))" +%FT%TZ)"
    # Two nodes' copies of a recording have slightly different times, so its end is given in bytes.
    recorded_bytes=$(on 1 "radioctl recording get /live.mp3 --raw $range | wc -c")
    for noun in library playlist show episode alert user api-token ban dns; do records[$noun]="$json $noun list"; done
    records+=(
        [mounts]="$json list-mounts"
        [settings]="$json cluster show"
        [djs]="$json dj list /live.mp3"
        [schedule]="$json show week /live.mp3 --from $(date -u +%F) --days 14"
        [uploads]="$json episode uploads"
        [episode-audio]='for show in Live Mix; do radioctl episode get /live.mp3 $show latest | cksum; done'
        [plays]="$json history /live.mp3 $range"
        [titles]="$json history /kept.mp3 $range"
        [recording]="radioctl recording get /live.mp3 --raw --from 2d >live.mp3 && head -c $recorded_bytes live.mp3 | cksum"
        [user-login]="AUTORADIO_PASSWORD=${passwords[olga]} $json --server 127.0.0.1 --user olga dj list /live.mp3"
        [token-login]="curl -fsSk --oauth2-bearer ${passwords[deploy]} https://localhost/api/v1/session"
    )
}

# previous_records N: prints that host's records, one value a line.
previous_records() {
    local name
    for name in "${!records[@]}"; do
        on "$1" "set -o pipefail; ${records[$name]}" >"$WORK/record" || fail "on $1, ${records[$name]} failed"
        jq --slurp --raw-output --arg name "$name" "{(\$name): .} | $FLATTEN" "$WORK/record"
    done
}

# previous_compare N NAME
previous_compare() {
    local lost
    previous_records "$1" >"$evidence/$2"
    lost=$(comm -23 <(sort "$evidence/before") <(sort "$evidence/$2"))
    [[ -z $lost ]] || fail "host$1 no longer has these values; see $evidence/$2:"$'\n'"$lost"
    echo "host$1 has the same $(wc -l <"$evidence/before") values"
}

previous_judge_audience() {
    step "no listener has lost a frame"
    local n frames_heard
    # HLS players are up to 24 s behind.
    sleep 30
    dismiss_crowd
    soak_note run "host$SOAK_STEADY_HOST" "$began"
    kill "$listeners"
    wait "$listeners" || fail "soak_listeners.py failed"

    frames_heard=$(sed -n 's/.*; \([0-9]*\) frames.*/\1/p' "$WORK/you/crowd")
    for n in 1 2 3; do
        await "$n" "$LIST_TITLES" '^Before-1 Before-2 Before-3 During After$'
        await "$n" "$COUNT_SESSIONS" '^33$'
        # The recording has no gap, and reaches at least as far as the average listener did.
        await "$n" "radioctl recording get /kept.mp3 --raw --from 1h | LC_ALL=C grep -aoE '[0-9]{12}' |
            awk 'NR > 1 && \$1 != last + 1 { print \"gap after\", last; exit 1 } { last = \$1 + 0 }
                END { print NR, \"frames\"; exit last + 1 < $((frames_heard / 30)) }'" '^[0-9]+ frames$'
    done
    soak_save plays.json 'radioctl -o json history /live.mp3'
    soak_save live.mp3.json 'radioctl -o json recording list /live.mp3'
    soak_save live.mp3 'radioctl recording get /live.mp3 --raw --from 2d'
    for n in 1 2 3; do on "$n" 'journalctl --output=short-unix --unit=autoradio-node.service' >"$evidence/host$n.journal"; done
    /usr/bin/python3 -B scripts/hosts/previous_verdict.py "$evidence" || fail "the evidence is in $evidence"
}

previous_check_defaults() {
    closed_to_strangers
    step "the other new defaults are in force"
    run 1 'radioctl -o json show-mount /live.mp3' '"convert_sources": true'
    run 1 'radioctl -o json show list /live.mp3 | grep -c "\"expire_s\": null"' '^2$'
    run 1 'radioctl -o json episode list | grep -c "\"expires_ms\": [1-9]"' '^1$'
    run 1 'etcdctl get autoradio/jobs/history/secret --print-value-only | wc -c' '^0$'
    run 1 'radioctl history /live.mp3 --all' 'insert'
    as_reader you 'while sleep 1; do ffmpeg -v error -re -f lavfi -i anullsrc -content_type audio/mpeg -f mp3 icecast://source:PASSWORD@host3/kept.mp3; done'
    await 1 'radioctl check --mount /kept.mp3'
    run 1 '! etcdctl get --prefix autoradio/origins/ | grep 192.0.2.100'
    await 1 "$STATUS" '/kept.mp3.*silent'
    kill -- "-$encoder"
}

# The records include the logins of an operator and of an API token.
previous_check_access() {
    step "root, a DJ and an operator still have access"
    local n password=${passwords[carl]}
    for n in 1 2 3; do run "$n" 'etcdctl get autoradio/mounts/live.mp3 --keys-only' live.mp3; done
    make_sound
    as_reader you "while sleep 1; do $ENCODER icecast://carl:PASSWORD@host1/live.mp3; done"
    await 1 'radioctl -o json show-mount /live.mp3' '"dj": "carl"'
    kill -- "-$encoder"
    run 3 "AUTORADIO_PASSWORD=${passwords[olga]} radioctl --server 127.0.0.1 --user olga edit-mount /live.mp3 --genre Jazz"
}
