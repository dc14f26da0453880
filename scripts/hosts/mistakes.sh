# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# What an administrator or a hosting company does to a cluster that is on air. Host 1 is the one that suffers, so the
# listeners and their source use the other two.

readonly TYPO='echo "max-client = 1" >>/etc/autoradio/autoradio.toml && systemctl restart --no-block autoradio-node'
readonly FIX_TYPO='sed -i /^max-client\ /d /etc/autoradio/autoradio.toml'
# radioctl status fails unless the cluster is healthy.
readonly PROBLEMS='radioctl -o json status | tr -d "\n"'

part_mistakes() {
    gather_crowd /mistakes.mp3 20 host2 host2 host3
    roll_out_typo
    roll_out_broken_packages
    go_back_to_old_image
    dismiss_crowd
    renumber
}

restarts_have_ended() {
    local n
    for n in 1 2 3; do await "$n" 'systemctl list-jobs --no-legend autoradio-node.service' '^$'; done
    all_healthy
}

roll_out_typo() {
    step "a typo is rolled out to all three"
    together "$TYPO" 1 2 3
    run 2 '! autoradio-node check-config' 'max-client: there is no such setting'
    await 2 "$PROBLEMS" '(does not restart, because its next start would fail[^"]*max-client.*){3}'
    step "a reboot and a stop do not wait"
    reboot 1
    await 2 "$STATUS" '2/3'
    run 1 "$FIX_TYPO && systemctl restart autoradio-node"
    await 1 "$STATUS" '3/3'
    run 1 "$TYPO"
    await 1 "$STATUS" 'does not restart'
    run 1 'timeout 20 systemctl stop autoradio-node && systemctl show --property=Result autoradio-node' '=success$'
    run 1 "$FIX_TYPO && systemctl start autoradio-node"
    step "the file is corrected, and the restarts go on"
    together "$FIX_TYPO && autoradio-node check-config /etc/autoradio/autoradio.toml" 2 3
    restarts_have_ended
}

# make_package NAME [SCRIPT]: the package under a later version, with a script in place of the daemon.
make_package() {
    local tree=$WORK/tree
    dpkg-deb --raw-extract "$PACKAGES"/autoradio-server_*_"$(dpkg --print-architecture)".deb "$tree"
    sed -i "/^Version:/s/\$/+next+$1/" "$tree/DEBIAN/control"
    [[ -z ${2:-} ]] || printf '#!/bin/sh\n%s\n' "$2" >"$tree/usr/bin/autoradio-node"
    dpkg-deb -Znone --build "$tree" "$WORK/share/$1.deb"
    rm -r "$tree"
}

roll_out_broken_packages() {
    step "a package whose daemon cannot run at all"
    make_package 1 'echo "libgone.so.1: cannot open shared object file" >&2; exit 127'
    together 'dpkg --install /mnt/share/1.deb' 1 2 3
    run 2 "$PROBLEMS" '(its next start would fail[^"]*libgone.*){3}'
    run 2 "$STATUS" 'does not restart'

    step "a package whose daemon passes the check, and cannot start"
    make_package 2 '[ "$1" = check-config ]'
    run 1 'dpkg --install /mnt/share/2.deb'
    together 'dpkg --install /mnt/share/2.deb' 2 3
    run 2 "$PROBLEMS" '(restarts only after host1 is healthy again.*){2}'

    step "a package that works, and the command that overrides the wait"
    make_package 3
    together 'dpkg --install /mnt/share/3.deb' 2 3
    run 3 'systemctl list-jobs --no-legend autoradio-node.service' restart
    run 3 'radioctl node restart-now'
    await 3 "readlink /proc/\$($MAIN_PID)/exe" '^/usr/bin/autoradio-node$'
    run 1 'dpkg --install /mnt/share/3.deb'
    restarts_have_ended
    rm "$WORK"/share/[123].deb
}

go_back_to_old_image() {
    local data=$WORK/1/root/var/lib/autoradio n
    step "a host is set back to an older image of its disk"
    run 1 "kill -STOP \$($MAIN_PID) && cp -a /var/lib/autoradio /var/lib/image; kill -CONT \$($MAIN_PID)"
    all_healthy
    for n in 1 2 3; do run 1 "radioctl create-mount /later$n.mp3 >/dev/null"; done
    power_off 1
    await 2 "$STATUS" '^degraded · 2/3'
    rm -r "$data"
    mv "${data%/*}/image" "$data"
    power_on 1
    await 1 "$LOG" 'set back to an earlier state'
    all_healthy
    run 1 'radioctl list-mounts' '/later1.*/later2.*/later3'
}

# move_hosts FIRST: stops all nodes, gives the hosts the addresses from 192.0.2.FIRST on, and leaves them stopped.
move_hosts() {
    local n
    together 'systemctl stop autoradio-node.socket autoradio-node' 1 2 3
    for n in 1 2 3; do
        run "$n" "ip address flush eth0 && ip address add 192.0.2.$(($1 + n - 1))/24 dev eth0 && ip route add default via 192.0.2.100"
    done
}

start_all() {
    together 'systemctl start --no-block autoradio-node.socket autoradio-node' 1 2 3
}

# are_found_at FIRST
are_found_at() {
    local n
    all_healthy
    for n in 1 2 3; do
        await you "dig +short @192.0.2.$(($1 + n - 1)) radio.example.org | sort | xargs" "^192.0.2.$1 192.0.2.$(($1 + 1)) 192.0.2.$(($1 + 2))$"
        run "$n" 'radioctl list-mounts' '/later3.mp3.*/live.mp3'
    done
}

renumber() {
    local n
    step "all three are stopped and renumbered, and their names follow"
    move_hosts 11
    for n in 1 2 3; do run "$n" "FIRST=11 provision names $n"; done
    start_all
    are_found_at 11

    step "they are renumbered again, and their names are out of date"
    move_hosts 1
    start_all
    await you 'dig +short @host1 host1.radio.example.org' '^192.0.2.1$'
    await 1 "$STATUS" '1/3'
    follow docs/operating/nodes.md 'Change addresses'
    are_found_at 1
    for n in 1 2 3; do run "$n" "provision names $n"; done
    hear http://radio.example.org/live.mp3
}
