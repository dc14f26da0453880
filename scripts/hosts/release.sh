# shellcheck shell=bash disable=SC2154,SC2016 # part of scripts/three-hosts; commands are expanded on the hosts
# The parts that check a release: beside systemd-resolved, and on arm64.

readonly DNS_DROP_IN=/run/systemd/system/autoradio-node.socket.d/00-share-dns-port.conf
readonly INSTALL_FROM_REPOSITORY='dpkg --install /srv/autoradio/autoradio-apt-source.deb && apt-get update &&
    apt-get install --no-install-recommends autoradio-server'

form_cluster() {
    local n
    run 1 'autoradio-node init --domain radio.example.org'
    for n in 2 3; do
        as_reader 1 'radioctl token create'
        as_reader "$n" 'autoradio-node join host1'
    done
    all_healthy
}

# Leaves host1 as it was, because the part install may follow.
part_resolved() {
    step "systemd-resolved has port 53 on loopback"
    run 1 'cp -a /etc/resolv.conf resolv.conf && apt-get update && apt-get install --no-install-recommends systemd-resolved'
    run 1 'systemctl start systemd-resolved'
    await 1 'ss -Hltn sport = :53' 127.0.0.53
    run 1 "$INSTALL_FROM_REPOSITORY"
    run 1 'autoradio-node init --domain radio.example.org'
    both_resolvers_answer
    run 1 'systemctl restart systemd-resolved'
    both_resolvers_answer
    reboot 1
    both_resolvers_answer

    step "without systemd-resolved, the node binds the wildcard address again"
    run 1 'systemctl stop autoradio-node.socket autoradio-node && apt-get purge systemd-resolved'
    run 1 'rm -f /etc/resolv.conf /etc/.resolv.conf.* && mv resolv.conf /etc'
    run 1 "systemctl start autoradio-node && test ! -e $DNS_DROP_IN && ss -Hltn sport = :53" '(\*|0\.0\.0\.0):53 '
    run 1 'apt-get purge autoradio-server autoradio-apt-source && rm -rf /var/lib/autoradio && ss -Hltun && cat /etc/resolv.conf' 'nameserver 192.0.2.100$'
}

both_resolvers_answer() {
    local transport
    for transport in notcp tcp; do
        await you "dig +$transport +short +time=1 +tries=1 @192.0.2.1 radio.example.org" '^192.0.2.1$'
        # The hosts have no dig. The stub resolves this name itself, and the node would refuse it.
        await you "nsenter --net=/run/netns/host1 dig +$transport +short +time=1 +tries=1 @127.0.0.53 localhost" '^127.0.0.1$'
    done
    await you 'curl -fsS http://host1/healthz'
}

part_arm64() {
    step "host3 runs the arm64 package under qemu"
    together "$INSTALL_FROM_REPOSITORY" 1 2
    install_emulated 3
    form_cluster
    run 3 "grep -m 1 -o /opt/arm64/autoradio-node /proc/\$($MAIN_PID)/maps"

    step "the arm64 node carries a stream while an amd64 node loses its power"
    gather_crowd /arm64.mp3 10 host3 host3 host2
    await 3 "$STATUS" 'origin of /arm64.mp3'
    survive_power_cut 1 3

    step "the amd64 nodes carry a stream while the arm64 node loses its power"
    gather_crowd /amd64.mp3 10 host1 host1 host2
    await you 'curl -s --max-time 2 http://host3/_stream/amd64.mp3 | wc -c' '^[0-9]{4}'
    survive_power_cut 3 1
}

# install_emulated N: installs the arm64 package, with scripts in place of its programs that start them under qemu.
install_emulated() {
    local packages=("$PACKAGES"/autoradio-server_*_arm64.deb) qemu folder name
    [[ -f ${packages[0]} ]] || fail "no package for arm64: pass --packages with the folder that scripts/release wrote"
    qemu=$(command -v qemu-aarch64)
    run you "dpkg-deb --field ${packages[0]} Depends" 'libc6 \(.*libgcc-s1 \('

    folder=/proc/$(init_of "$1")/root/opt/arm64
    install -D "${packages[0]}" "$folder/package.deb"
    install -D -t "$folder/lib" /usr/aarch64-linux-gnu/lib/*.so.*
    # qemu comes with its own libraries, because the host may run another release of Debian.
    ldd "$qemu" | grep -o '/[^ ]*' | xargs install -D -t "$folder/qemu" "$qemu"
    for name in autoradio-node radioctl; do
        run "$1" "dpkg-divert --local --no-rename --divert /opt/arm64/$name /usr/bin/$name"
        install /dev/stdin "$folder/../../usr/bin/$name" <<END
#!/bin/sh
exec /opt/arm64/qemu/ld-linux-x86-64.so.2 --library-path /opt/arm64/qemu /opt/arm64/qemu/qemu-aarch64 \\
    -L /opt/arm64 /opt/arm64/$name "\$@"
END
    done
    # qemu writes the code that it runs.
    printf '[Service]\nMemoryDenyWriteExecute=no\n' |
        install -D -m 644 /dev/stdin "$folder/../../etc/systemd/system/autoradio-node.service.d/qemu.conf"
    run "$1" 'dpkg --add-architecture arm64 && dpkg --force-depends --install /opt/arm64/package.deb'
}

# survive_power_cut VICTIM SURVIVOR: the crowd loses no frame, and the victim comes back.
survive_power_cut() {
    power_off "$1"
    await "$2" "$STATUS" '^degraded · 2/3'
    await "$2" "radioctl create-mount /without-host$1.mp3 >/dev/null"
    dismiss_crowd
    power_on "$1"
    all_healthy
}
