# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# The package's life, part by part.

readonly STATUS='systemctl show --value --property=StatusText autoradio-node'
readonly MAIN_PID='systemctl show --value --property=MainPID autoradio-node'
readonly LOG='journalctl --identifier=autoradio-node --output=cat'
readonly ERASE='apt-get purge autoradio-server && rm -rf /var/lib/autoradio'
readonly ENCODER='ffmpeg -v error -re -i show.flac -content_type audio/mpeg -f mp3'

all_healthy() {
    local n
    # The line alone may be a second old.
    for n in 1 2 3; do await "$n" "radioctl status >/dev/null && $STATUS" '^healthy · 3/3'; done
}

# hear URL: a decoder gets sound of it.
hear() {
    await you "ffmpeg -nostdin -probesize 4096 -rw_timeout 10000000 -i $1 -t 0.5 -af volumedetect -f null - 2>&1 | grep max_volume" \
        'max_volume: -[12]?[0-9]\.'
}

make_sound() {
    [[ -e $WORK/you/show.flac ]] || ffmpeg -v error -f lavfi -i sine=duration=600:sample_rate=22050 "$WORK/you/show.flac"
    mkdir -p ~/.config/mpv
    printf 'ao=null\nlength=0.5\nquiet\nload-scripts=no\nytdl=no\n' >~/.config/mpv/mpv.conf
}

# gather_crowd MOUNT LISTENERS SOURCE-HOST HOST…, and later dismiss_crowd: nobody may have noticed what was done between.
gather_crowd() {
    local password
    as_reader 1 "radioctl create-mount $1"
    /usr/bin/python3 scripts/hosts/crowd.py "$1" "$password" "${@:2}" &>"$WORK/you/crowd" &
    crowd=$!
    await you 'cat crowd' '^listening'
}

dismiss_crowd() {
    kill "$crowd" || true
    wait "$crowd" || fail "$(grep Error "$WORK/you/crowd")"
    tail -n 1 "$WORK/you/crowd"
}

part_install() {
    part_start
    follow docs/getting-started.md 'Add a third server'
    all_healthy
    step "the daemon has no privileges"
    run 1 'stat -c "%a %U %G" /var/lib/autoradio /run/autoradio/admin.sock' '750 autoradio autoradio.660 autoradio autoradio-admin'
    run 1 "grep -E '^(Uid|CapBnd)' /proc/\$($MAIN_PID)/status" 'Uid:.[1-9].*CapBnd:.0{16}'
    run 1 'systemd-analyze security --threshold=16 autoradio-node >score && tail -n 1 score'
    run 1 'cd /usr/share && ls man/man1/radioctl-status.1.gz {bash-completion,zsh,fish}/*/*radioctl*'
    await 2 "$LOG | grep using" 'public-ip 192.0.2.2: .* default route.*speed of eth0.*max-clients'
    follow docs/getting-started.md 'Delegate DNS'
    await you 'dig +tcp +short @host2 host3.radio.example.org' '^192.0.2.3$'
    hear http://radio.example.org/music.mp3.m3u8
    # The later parts lose two hosts on purpose, and any of them may hold the only copies of the track.
    step "a new cluster is installed from the apt repository, with Icecast"
    together "$ERASE && rm autoradio-server_*.deb && provision package" 1 2 3
    form_cluster
    await 2 'ps -o user:20= -C icecast2' '^autoradio$'
    closed_to_strangers
    run 1 'radioctl auth enable'
    await 2 '! etcdctl get --prefix autoradio/' 'user name is empty'
}

closed_to_strangers() {
    step "another account and another machine get nothing from ports 2379 and 2380"
    run 2 '! setpriv --reuid nobody --regid nogroup --clear-groups etcdctl get --prefix autoradio/' 'needs a login'
    run you '! curl -fsS --max-time 5 http://host1:2379/v2/members'
    run you '! curl -sS --max-time 5 --http2-prior-knowledge http://host1:2380/'
    run 1 'radioctl cluster secure' 'All 3 nodes now use TLS'
}

part_air() {
    make_sound
    follow docs/getting-started.md 'Start a stream'
    hear http://radio.example.org/live.mp3
    hear http://radio.example.org/live.mp3.m3u8
}

part_upgrade() {
    step "apt upgrade on all hosts at once, under 200 listeners"
    local n next=$WORK/next
    mkdir "$next"
    dpkg-deb --raw-extract "$PACKAGES"/autoradio-server_*_"$(dpkg --print-architecture)".deb "$next/tree"
    sed -i '/^Version:/s/$/+next/' "$next/tree/DEBIAN/control"
    dpkg-deb -Znone --build "$next/tree" "$next"
    scripts/build-apt-repo file:/srv/autoradio "$next" "$WORK/apt"
    rm -r "$next"
    gather_crowd /upgrade.mp3 200 host2 host1 host2 host3
    await 2 "$STATUS" 'origin of .*/upgrade.mp3 · 6[0-9] listeners'
    together 'apt-get update && apt-get upgrade' 1 2 3
    for n in 1 2 3; do
        run "$n" "dpkg-query --show autoradio-server && readlink /proc/\$($MAIN_PID)/exe" '\+next./usr/bin/autoradio-node$'
    done
    all_healthy
    dismiss_crowd
}

part_reboot() {
    step "one host reboots"
    reboot 2
    all_healthy
    step "all three reboot at once"
    reboot 1 2 3
    all_healthy
    hear http://radio.example.org/live.mp3
    step "a host loses its power"
    gather_crowd /power.mp3 10 host2 host2 host3
    power_off 1
    await 2 "$STATUS" '^degraded · 2/3'
    await you 'dig +short @host2 radio.example.org | sort | xargs' '^192.0.2.2 192.0.2.3$'
    dismiss_crowd
    hear http://host3/live.mp3
    power_on 1
    all_healthy
    step "a daemon is killed, and one is stopped"
    run 3 "kill -KILL \$($MAIN_PID)"
    await 3 'systemctl show --property=NRestarts autoradio-node' '=1$'
    all_healthy
    if [[ -n $full ]]; then
        run 3 "kill -STOP \$($MAIN_PID)"
        await 3 'systemctl show --property=NRestarts autoradio-node' '=2$'
        all_healthy
    fi
    run 3 'systemctl stop autoradio-node'
    await you '! curl -sS http://host3/' 'Failed to connect'
    run 3 '! pgrep --uid autoradio && ! autoradio-node run' 'systemctl start autoradio-node'
    run 3 'systemctl start autoradio-node'
    all_healthy
}

part_operate() {
    follow docs/operating/monitoring.md Status
    follow docs/operating/configuration.md 'Cluster settings'
    back_up
    follow docs/operating/tuning.md 'Detected defaults'
    follow docs/operating/tuning.md 'Open files'
    follow docs/operating/tuning.md 'Kernel settings'
    follow docs/operating/tuning.md 'Set a limit'
    await 1 'radioctl -o json status | grep bwlimit' ': 400'
    all_healthy
    follow docs/operating/nodes.md 'Remove a node'
    all_healthy
    follow docs/operating/troubleshooting.md 'Run the diagnostics'
    follow docs/operating/troubleshooting.md 'Report a bug'
    run 1 'sed -n "/^== Log/,\$p" autoradio-report-*.txt' 'autoradio-node\['
    run 1 'curl -sf http://host2/static/manual/operating/troubleshooting.html' 'id="report-a-bug"'
    follow docs/operating/monitoring.md 'Nagios and Icinga'
    follow docs/operating/configuration.md 'Keep the station in a file'
    follow docs/migrating/icecast.md 'Import icecast.xml'
    await 1 'curl -sf http://host2:8000/healthz' ok
    run 1 'radioctl cluster unset extra-http-ports'
    await 2 'ps -o user:20= -C icecast2' '^autoradio$'
    follow docs/operating/monitoring.md 'Events and webhooks'
    follow docs/operating/monitoring.md 'Prometheus and statsd'
    run 1 'ls /usr/share/doc/autoradio-server/docs/monitoring' json
    do_what_is_mentioned
    [[ -z $full ]] || make_programmes
}

back_up() {
    local page=docs/operating/backup.md n command nightly
    follow $page 'Back up everything'
    follow $page 'Earlier runs'
    follow $page 'Restore everything'
    follow $page 'When data is deleted'
    follow $page 'Back up the configuration'
    # All but the last command are for every node.
    mapfile -d '' nightly < <(commands $page 'Every night')
    for n in 2 3; do
        for command in "${nightly[@]::${#nightly[@]}-1}"; do run "$n" "${command#* }"; done
        all_healthy
    done
    follow $page 'Every night'
    # Any node may be the one that writes. On host1, root's first backup has created the folder above.
    run 1 'setpriv --reuid autoradio --regid autoradio --clear-groups test -w /mnt/backup/nightly'
    await 1 'radioctl status' /mnt/backup/nightly
    run 1 'radioctl cluster unset backup'
    run 1 'radioctl backup reset /mnt/backup/nightly'
    all_healthy
}

# What the documents name in their sentences.
do_what_is_mentioned() {
    step "commands that the documents mention"
    await 1 'timeout 3 radioctl status --watch || [ $? = 124 ]' host2
    await 1 'timeout 3 radioctl events & sleep 1; curl -s --max-time 1 -o /dev/null http://host2/live.mp3 || wait' listener-in
    run 1 'systemctl status autoradio-node' 'Status: '
    run 1 'radioctl check'
    run 1 'radioctl show-mount /live.mp3'
    run 1 'radioctl show week /live.mp3'
    run 1 'radioctl listener connected /live.mp3'
    run 1 'radioctl apply --help' '\[cluster]'
    run 1 'radioctl auth disable'
    run 1 'radioctl --server 127.0.0.1 list-mounts' /live.mp3
    run 1 'cp /etc/icecast2/icecast.xml . && radioctl import icecast.xml --dry-run'
    run 1 'radioctl dj create /live.mp3 anna && radioctl dj edit /live.mp3 anna --priority 5 && radioctl dj invite /live.mp3 anna >/dev/null'
    run 1 'radioctl dj delete --yes /live.mp3 anna'
    run 1 'radioctl console' '/admin/#link='
    await 1 'radioctl source kick --yes /live.mp3'
    run 1 'radioctl drain host1 && radioctl undrain host1'
    run 1 'radioctl cluster set acme-email dj@example.org && radioctl cluster unset acme-email'
    run 1 'radioctl cluster set domain radio.example.org'
    run 1 'radioctl cluster set sources-need-majority true && radioctl cluster unset sources-need-majority'
    run 1 'radioctl cluster set autopilot false && radioctl cluster set autopilot true'
    run 1 'radioctl user add dj --role operator --prefix /dj/ >/dev/null && radioctl audit' 'user'
    run 1 'etcdctl alarm list && etcdctl alarm disarm && etcdctl get --prefix autoradio/' autoradio/
    run 1 "etcdctl put jobs/a 1 && etcdctl get --prefix '' --keys-only | cut -d/ -f1 | sort | uniq -c" '1 jobs'
    run 1 'etcdctl snapshot save by-etcdctl && etcdctl snapshot status by-etcdctl'
    hear http://radio.example.org/live.mp3
}

part_studio() {
    step "a studio, and a certificate for the nodes"
    kill -- "-$encoder"
    run you 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout key -out cert -days 90 -subj /CN=radio.example.org \
        -addext "subjectAltName=DNS:radio.example.org,DNS:*.radio.example.org" -addext basicConstraints=CA:FALSE'
    local n
    for n in 1 2 3; do install -m 644 "$WORK"/you/{cert,key} "/proc/$(init_of "$n")/root/etc/ssl"; done
    together 'printf "AUTORADIO_HTTPS_%s_FILE=/etc/ssl/%s\n" CERT cert KEY key >>/etc/default/autoradio && systemctl restart autoradio-node' 1 2 3
    all_healthy
    run you "install -D -t bin $WORK/1/root/usr/bin/radioctl && ffmpeg -v error -i show.flac -t 60 show.mp3"
    # A sound card that plays a file.
    run you 'ffmpeg -v error -i show.flac -t 90 -ar 48000 -ac 2 -f s16le show.raw'
    echo "pcm.!default { type file; slave.pcm null; file /dev/null; infile \"$WORK/you/show.raw\" }" >~/.asoundrc
    run 1 'radioctl delete-mount --yes /live.mp3'
    as_reader 1 'radioctl create-mount /live.mp3'
    follow docs/streaming/sending.md 'Send from a studio'
    await you "$ENCODER -t 3 icecast://source:$password@host3:8100/live.mp3"
    await 3 'journalctl --unit=autoradio-send@live --output=cat' 'on air at host'
    run 3 'systemctl disable --now autoradio-send@live && rm -r /etc/autoradio/send'
}

# ffmpeg and liquidsoap work within the service's sandbox.
make_programmes() {
    follow docs/streaming/transcoding.md 'Create a transcoding mount'
    hear http://host3/low.mp3
    run you 'ps -o uid= -C liquidsoap' '^ *[1-9]'
    run 1 'radioctl delete-mount --yes /low.mp3 && ffmpeg -v error -f lavfi -i sine=duration=10 night.flac'
    follow docs/streaming/fallbacks.md 'Set a fallback'
    follow docs/streaming/djs.md 'Add a DJ'
    follow docs/streaming/djs.md 'Weekly slots'
    follow docs/streaming/fallbacks.md 'Play a file'
    follow docs/streaming/relays.md 'Create a relay'
    run 1 'radioctl create-mount /night.mp3 --fallback file:night.flac'
    hear http://host2/night.mp3
    # Its station is not there.
    run 1 'radioctl delete-mount --yes /x.mp3'
}

part_remove() {
    step "removing and purging keep the data"
    run 3 'install -D /usr/share/doc/autoradio-server/examples/send.env /etc/autoradio/send/left.env'
    run 3 "sed -i 's/=PASSWORD/=$password/; s/^#LISTEN=.*/LISTEN=127.0.0.1:8101/' /etc/autoradio/send/left.env"
    run 3 'systemctl enable --now autoradio-send@left'
    await 3 'ss -Hltn sport = 8101' 8101
    run 3 'apt-get remove autoradio-server && ! pgrep --uid autoradio && ls -d /var/lib/autoradio/raft /etc/default/autoradio'
    run 3 '! pgrep --exact radioctl && rm -r /etc/autoradio/send && ls /etc/logrotate.d/autoradio-server'
    run 3 'apt-get purge autoradio-server' 'data stays in /var/lib/autoradio'
    run 3 'apt-get install autoradio-server'
    all_healthy
    lose_all
    together "$ERASE" 1 2 3
    run 3 '! pgrep --uid autoradio && ss -Hltun && find /etc /var/lib /var/log /run -maxdepth 2 -name autoradio' '^$'
    run 3 'find /etc/systemd -name "autoradio-send*"' '^$'
}

lose_all() {
    together "$ERASE" 2 3
    await 1 "$STATUS" '^unavailable · 1/3'
    follow docs/operating/backup.md 'Recover from a lost majority'
    run 1 'radioctl list-mounts' /live.mp3
    run 1 "$ERASE"
    together 'provision package' 1 2
    follow docs/operating/backup.md 'Restore a backup'
    await 2 'radioctl list-mounts' /live.mp3
    await 1 'radioctl status' 'This cluster is a trial'
    follow docs/operating/backup.md 'End the trial'
    await 1 "$STATUS" ' · 2/2|^healthy'
    run 1 'radioctl node remove --yes host2'
    run 2 'systemctl disable --now autoradio-node.socket autoradio-node icecast2 && ! pgrep --uid autoradio'
}

part_earlier() {
    make_sound
    step "the earlier system's procedure"
    together 'provision package' 1 2
    follow docs/migrating/etcd.md 'Create a cluster with etcdctl'
    step "host3 was configured before its installation"
    run 3 'provision package'
    all_healthy
    as_reader 1 'radioctl create-mount /stream.ogg'
    as_reader you 'while sleep 1; do ffmpeg -re -i show.flac -content_type audio/ogg icecast://source:PASSWORD@host2/stream.ogg; done'
    await 3 'curl -fsS http://radio.example.com/stream.ogg.m3u' 'http://[^[:space:]]*/stream.ogg'
    hear "${BASH_REMATCH[0]}"
    await 3 'curl -fsSL http://host3/stream.ogg | head -c 4' OggS
    closed_to_strangers
    all_healthy
    kill -- "-$encoder"
    run 1 'etcdctl member remove $(etcdctl member list | grep host3 | cut -d, -f1)' removed
    together "$ERASE && rm /etc/default/etcd" 1 2 3
}

# Each on a host of its own, side by side.
part_neighbours() {
    local story
    local -A running
    for story in beside_servers beside_etcd behind_nat; do
        "$story" &>"$WORK/$story" &
        running[$story]=$!
    done
    for story in "${!running[@]}"; do
        wait "${running[$story]}" || fail "$(<"$WORK/$story")"
        cat "$WORK/$story"
    done
}

beside_servers() {
    step "a web server, a resolver and an Icecast have the ports"
    run 1 'apt-get update && apt-get install nginx-light systemd-resolved icecast2 && systemctl start nginx systemd-resolved icecast2'
    await 1 'ss -Hltn sport = :8000' 8000
    run 1 'provision package' 'icecast2 has port 8000.*did not start: nginx has port 80'
    run 1 '! autoradio-node init' 'systemctl disable --now nginx'
    run 1 'systemctl disable --now nginx'
    follow docs/operating/configuration.md 'Share a machine'
    run 1 'cd /etc/autoradio && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout key -out cert \
        -subj /CN=host1 -addext subjectAltName=IP:192.0.2.1 && chgrp autoradio key && chmod 640 key'
    run 1 'printf "AUTORADIO_HTTPS_%s_FILE=/etc/autoradio/%s\n" CERT cert KEY key >>/etc/default/autoradio'
    run 1 'autoradio-node init --domain radio.example.org'
    await 1 'curl -fsS --max-time 30 --cacert /etc/autoradio/cert https://192.0.2.1/healthz'
    await you 'dig +short @host1 radio.example.org' '^192.0.2.1$'
}

beside_etcd() {
    step "Debian's etcd has the ports"
    run 2 'apt-get update && apt-get install etcd-server'
    await 2 'etcdctl put station ours'
    run 2 'provision package' 'etcd has port 2380 .to take its members'
    follow docs/migrating/etcd.md 'Take over from etcd'
    await 2 'etcdctl get station' ours
    [[ -n $full ]] || return 0
    step "a member of etcd becomes a node, under its name and address"
    run 2 "sed s/host1/host2/g /usr/share/doc/autoradio-server/examples/etcd.default >etcd && $ERASE"
    run 2 'cp etcd /etc/default/etcd && systemctl start etcd'
    run 2 'provision package' 'etcd has port 2380'
    run 2 'systemctl disable --now etcd'
    await 2 'radioctl node list' https://host2:2380
}

behind_nat() {
    step "a host behind NAT, whose name is 127.0.1.1 to itself"
    ip address add 10.0.0.100/24 dev switch
    run 3 'ip address flush eth0 && ip address add 10.0.0.3/24 dev eth0 && ip route add default via 10.0.0.100'
    run 3 'provision package'
    step "the daemon waits"
    run 3 "$STATUS" 'run: autoradio-node init'
    run 3 '! ss -Hltn | grep -E ":(2379|2380|8000) "'
    await you 'curl -sS --max-time 60 http://10.0.0.3/ || true' 'reset|Empty reply'
    run 3 'echo "max-clients = 77" >>/etc/autoradio/autoradio.toml && autoradio-node init --domain radio.example.org' \
        'using --public-ip 203.0.113.3.*NAT.*https://203.0.113.3/admin/#link='
    await you 'dig +short @10.0.0.3 radio.example.org' '^203.0.113.3$'
    await 3 'radioctl -o json status | grep max_clients' 77
    step "a mistake in the file: named, tried again with back-off, and back by itself when it is mended"
    run 3 'echo "max-client = 1" >>/etc/autoradio/autoradio.toml && systemctl stop autoradio-node && systemctl start --no-block autoradio-node'
    await 3 "$LOG" 'max-client: there is no such setting.*starting again in'
    run 3 'sed -i /^max-client/d /etc/autoradio/autoradio.toml'
    await 3 "$STATUS" '^healthy · 1/1'
}
