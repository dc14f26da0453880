# shellcheck shell=bash disable=SC2154 # part of scripts/three-hosts
# The Debian that all hosts begin with.

readonly CACHE=/var/cache/autoradio-hosts

# Where this machine's apt has Debian from.
debian_mirror() {
    # shellcheck disable=SC2016 # apt's own variable
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Component: main' | sed -n 1p
}

# Sets IMAGE, and makes it where it is missing or old.
make_image() {
    local installed=systemd-sysv,dbus,ca-certificates,iproute2,tzdata,iputils-ping,procps,curl,etcd-client,icecast2${full:+,liquidsoap}
    local variant=${full:+-full}
    # The part "start" is timed, so it has to install ffmpeg as a user does.
    if [[ ${parts[*]} == start ]]; then variant+=-bare; else installed+=,ffmpeg; fi
    # Hosts have no way out: what they install later is in a repository within the image.
    local offered='icecast2 etcd-server nginx-light systemd-resolved ffmpeg python3-apt' lock
    IMAGE=$CACHE/$suite$variant-$(sha256sum <scripts/hosts/image.sh | cut -c 1-8)
    install -d -m 700 "$CACHE"
    exec {lock}>"$CACHE/lock"
    flock --timeout 900 "$lock"
    find "$CACHE" -mindepth 1 -maxdepth 1 -type d \( -name new -o -mtime +7 \) -exec rm -rf --one-file-system {} +
    if [[ ! -d $IMAGE ]]; then
        step "Debian $suite is bootstrapped, once"
        { apt-config dump Acquire::http Acquire::https && echo 'Acquire::Retries "5";'; } >"$CACHE/apt.conf"
        # mmdebstrap is debootstrap by apt, in a fraction of the time. Icecast's libraries stay: they are unpacked once.
        need_quietly unshare --mount --pid --kill-child --mount-proc mmdebstrap --mode=root --variant=apt \
            --include="$installed" --aptopt="$CACHE/apt.conf" --dpkgopt=force-unsafe-io \
            --customize-hook="chroot \"\$1\" dpkg --purge icecast2" \
            --customize-hook="mkdir -p \"\$1/srv/debian/partial\" && APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG \
                apt-get install --yes --download-only -o Dir::Cache::archives=\"\$1/srv/debian\" $offered" \
            "$suite" "$CACHE/new" "$mirror"
        (cd "$CACHE/new/srv/debian" && apt-ftparchive packages . >Packages)
        echo 'deb [trusted=yes] file:/srv/debian ./' >"$CACHE/new/etc/apt/sources.list"
        echo 'APT::Get::Assume-Yes "true"; Dpkg::Use-Pty "false"; quiet "2";' >"$CACHE/new/etc/apt/apt.conf.d/99mmdebstrap"
        # They would take apt's lock at a time of their choice.
        systemctl --quiet --root="$CACHE/new" mask apt-daily.timer apt-daily-upgrade.timer console-getty.service
        touch "$CACHE/new"
        mv "$CACHE/new" "$IMAGE"
    fi
    exec {lock}>&-
}
