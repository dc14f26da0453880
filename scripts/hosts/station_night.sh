# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# The station's bad night: mistakes that must be undone, and the permanent loss of two hosts.

station_night() {
    station_save_state before
    station_back_up
    station_undo_mistakes
    station_lose_two_hosts
}

# station_save_state NAME: saves what the night must not change, as host3 reports it.
station_save_state() {
    local folder=$evidence/night/$1 name range
    range="--from $(date -ud "@$began" +%FT%RZ) --until $(date -ud "@$((ends - 60))" +%FT%RZ)"
    local -A commands=(
        [configuration]='radioctl export | grep -v "^backup = "'
        [tracks]='radioctl -o json library list --folder Music && radioctl -o json library list --folder Mix'
        [missing-audio]='radioctl library missing'
        [episodes]='radioctl -o json episode list /live.mp3'
        [episode-audio]='for show in Live Desk Mix; do radioctl episode get /live.mp3 $show latest | sha256sum; done'
        [plays]="radioctl -o csv history /live.mp3 $range"
        [spots]="radioctl -o csv spots /live.mp3 $range"
        [timeline]="radioctl -o json timeline /live.mp3 $range | sed -n '/\"entries\"/,/\"alerts\"/p'"
        [recording.mp3]="radioctl recording get /live.mp3 --raw $range"
    )
    mkdir -p "$folder"
    for name in "${!commands[@]}"; do
        on 3 "set -o pipefail; ${commands[$name]}" >"$folder/$name" || fail "on 3, ${commands[$name]} failed"
    done
}

# station_is_unchanged NAME [CUTS]: CUTS of the recording's cuts may have moved. By default, every frame must be equal.
station_is_unchanged() {
    station_save_state "$1"
    diff --recursive --exclude recording.mp3 "$evidence/night/before" "$evidence/night/$1" ||
        fail "the station has changed; see $evidence/night"
    python3 -B scripts/hosts/station_recording.py "$evidence"/night/{before,"$1"}/recording.mp3 "${2:-0}" ||
        fail "the recording has changed; see $evidence/night"
    hear http://host3/live.mp3
    hear http://host3/low.mp3
}

# As "Back up now" in the console.
station_back_up() {
    local api='curl -fsSk --retry 20 --retry-all-errors --retry-delay 3 -H @auth https://host3/api/v1/backup'
    run you "$api -X POST"
    await you "$api | jq --compact-output .run" '"state":"(done|failed)"'
    [[ $said == *'"state":"done"'* ]] || fail "the backup failed: $said"
}

station_undo_mistakes() {
    step "things are deleted, and come back from the bin"
    run 3 'radioctl library delete --yes --folder Music/00'
    run 3 'radioctl show delete --yes --delete-episodes /live.mp3 Live'
    run 3 'radioctl dj delete --yes /live.mp3 anna'
    hear http://host3/live.mp3
    run 3 'radioctl delete-mount --yes /low.mp3 && radioctl delete-mount --yes /live.mp3'
    run 3 'radioctl playlist delete --yes break && radioctl playlist delete --yes bakery'
    run 3 'radioctl bin restore --since 10m'
    station_is_unchanged bin

    step "things are purged, and come back from the backup"
    run 3 'radioctl show delete --yes --purge --delete-episodes /live.mp3 Mix'
    run 3 'radioctl playlist delete --yes --purge mix && radioctl library delete --yes --purge --folder Mix'
    long_run 3 "radioctl restore --from $STATION_BACKUP"
    station_is_unchanged backup
}

# As in docs/operating/backup.md.
station_lose_two_hosts() {
    step "two hosts are lost for good, and the third stays on air"
    # Other copies of the recording are read afterwards. It is cut at its two ends, and twice for each partition.
    local n cuts
    cuts=$(awk '$1 == "partition" { n++ } END { print 2 + 2 * n }' "$evidence/timeline")
    all_healthy
    power_off 1
    power_off 2
    await 3 "$STATUS" '^unavailable · 1/3'
    hear http://host3/live.mp3
    run 3 'radioctl raft recover' '--confirm ([0-9a-f]+)'
    long_run 3 "radioctl raft recover --confirm ${BASH_REMATCH[1]} --discard-data"
    await 3 "$STATUS" ' · 1/1'
    long_run 3 "radioctl restore --from $STATION_BACKUP --data-only"
    station_is_unchanged recovered "$cuts"

    step "two empty hosts join"
    for n in 1 2; do
        find "$WORK/$n/root/var/lib/autoradio" -mindepth 1 -delete
        power_on "$n"
        await "$n" "$STATUS" 'not part of a cluster'
        as_reader 3 'radioctl token create'
        as_reader "$n" 'autoradio-node join host3'
    done
    all_healthy
    station_back_up
    station_is_unchanged joined "$cuts"
}
