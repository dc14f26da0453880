# shellcheck shell=bash disable=SC2154 # part of scripts/three-hosts
# The manual's playbook, on hosts that have nothing yet.

readonly ANSIBLE_PAGE=docs/operating/ansible.md

# code_block LANGUAGE: prints the page's block in that language.
code_block() {
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`/!p}" "$ANSIBLE_PAGE"
}

# The hosts run no SSH server. Ansible calls this program with a host and a command as its last arguments.
write_ssh() {
    local n
    for n in 1 2 3; do init_of "$n" >"$WORK/you/host$n.pid"; done
    cat >"$WORK/you/ssh" <<END
#!/bin/bash
exec nsenter --target "\$(<"$WORK/you/\${*: -2:1}.pid")" --all env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -c "\${*: -1}"
END
    chmod +x "$WORK/you/ssh"
}

part_ansible() {
    step "$ANSIBLE_PAGE"
    local you=$WORK/you
    together 'apt-get update && apt-get install python3-apt' 1 2 3
    write_ssh
    code_block ini >"$you/inventory.ini"
    code_block toml >"$you/station.toml"
    code_block yaml >"$you/radio.yml"
    cp "$PACKAGES"/autoradio-server_*_"$(dpkg --print-architecture)".deb "$you"
    mkdir "$you/Music"
    ffmpeg -v error -f lavfi -i sine=duration=40 "$you/Music/tone.flac"
    printf 'owner_password: four unrelated words here\nsource_password: another few words\n' >"$you/secrets.yml"
    echo vault-password >"$you/vault"
    run you 'ansible-vault encrypt --vault-password-file vault secrets.yml'
    local play="ANSIBLE_SSH_EXECUTABLE=$you/ssh ANSIBLE_SSH_TRANSFER_METHOD=piped ANSIBLE_PIPELINING=1 ANSIBLE_SSH_USETTY=0"
    play+=' ansible-playbook -i inventory.ini -u root --vault-password-file vault radio.yml'
    long_run you "$play"
    all_healthy
    hear http://host3/music.mp3
    local login='{"username": "anna", "password": "four unrelated words here"}'
    run you "curl -fsSk --json '$login' https://host1/api/v1/session" '"role": ?"owner"'
    step "a second run changes nothing"
    run 1 'radioctl audit --number 0 >audit'
    long_run you "$play" '(changed=0 .*){3}'
    run 1 'radioctl audit --number 0 | diff audit -'
}
