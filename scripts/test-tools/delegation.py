"""The steps of scripts/try-delegation, which runs this file in a private network namespace."""

import re
import subprocess
import sys
from functools import partial

from cluster import Cluster, CommandFailed, run, temporary, wait_until

DOMAIN = "radio.example.org"
# Zonemaster reports an error for a name server in a private or documentation network, so these addresses are ordinary.
ROOT, PARENT, HOST1, HOST2 = "11.0.8.1", "11.0.9.1", "11.0.1.1", "11.0.2.1"
RESOLVER = "127.0.0.1"
HINTS = f". 3600 NS ns.root.\nns.root. 3600 A {ROOT}\n"
ROOT_ZONE = f"""\
. 3600 SOA ns.root. hostmaster.root. 1 14400 3600 1209600 300
{HINTS}example.org. 3600 NS ns.example.org.
ns.example.org. 3600 A {PARENT}
"""
PARENT_ZONE = f"""\
@ 3600 SOA ns hostmaster 1 14400 3600 1209600 300
@ 3600 NS ns
ns 3600 A {PARENT}
radio 3600 NS ns1.radio
radio 3600 NS ns2.radio
ns1.radio 3600 A {HOST1}
ns2.radio 3600 A {HOST2}
"""


class NameServers(Cluster):
    def address(self, node: int = 1) -> str:
        return [HOST1, HOST2][node - 1]

    def network_options(self, node: int) -> dict[str, object]:
        return super().network_options(node) | {"dns-listen": f"{self.address(node)}:53"}

    def write(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def serve_zone(self, address: str, zone: str, records: str) -> None:
        no_files = "".join(f'{key}: ""\n' for key in ["username", "pidfile", "database", "zonelistfile", "xfrdfile"])
        server = f"server:\nip-address: {address}\nxfrdir: {self.folder}\n{no_files}"
        zones = f"zone:\nname: {zone}\nzonefile: {self.write(f'{address}.zone', records)}\n"
        config = self.write(f"{address}.conf", f"{server}remote-control:\ncontrol-enable: no\n{zones}")
        self.spawn(f"nsd-{address}", "nsd", "-d", "-c", config)

    def start_resolver(self, hints: str) -> None:
        options = f'directory "{self.folder}"; pid-file none; session-keyfile none; listen-on {{ {RESOLVER}; }};'
        root = f'zone "." {{ type hint; file "{hints}"; }};'
        config = self.write("named.conf", f"options {{ {options} dnssec-validation no; }}; controls {{ }}; {root}")
        self.spawn("named", "named", "-4", "-g", "-n", 1, "-c", config)


def output_of(command: list[str]) -> str:
    """The exit code is ignored."""
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300).stdout


def expect(what: str, text: str, command: list[str]) -> str:
    """Repeats the command until it prints the text, and returns its output."""

    def attempt() -> str:
        if text not in (output := output_of(command)):
            raise CommandFailed(output)
        return output

    output = wait_until(what, attempt)
    print(f"ok: {what}")
    return output


def check(cluster: NameServers) -> None:
    radioctl, hints = cluster.radioctl_command, cluster.write("hints", HINTS)
    doctor = radioctl("doctor", "--resolver", RESOLVER)
    dig = ["dig", "+time=2", "+tries=1", "+short"]
    cluster.serve_zone(ROOT, ".", ROOT_ZONE)
    cluster.serve_zone(PARENT, "example.org", PARENT_ZONE)
    cluster.start_resolver(hints)
    cluster.form(DOMAIN)
    expect("host2 serves the zone", HOST2, [*dig, f"@{HOST2}", f"host2.{DOMAIN}"])

    too_early = radioctl("cluster", "set", "nameservers", "ns1,ns2")
    expect("name servers without addresses are rejected", "has an address", too_early)
    advice = expect("doctor advises addresses for ns1 and ns2", f"radioctl dns add ns2.{DOMAIN} A {HOST2}", doctor)
    for command in re.findall(r"radioctl ((?:dns add|cluster set nameservers) .*)", advice):
        wait_until(f"radioctl {command} succeeds", partial(cluster.radioctl, *command.split()))
    expect("doctor accepts the delegation", f"is delegated to ns1.{DOMAIN}, ns2.{DOMAIN}", doctor)

    for record in ["mail A 11.0.7.25", "@ MX 10 mail", "www CNAME @"]:
        cluster.radioctl("dns", "add", *record.split())
    resolve = [*dig, f"@{RESOLVER}"]
    expect("BIND resolves the domain", HOST2, [*resolve, DOMAIN])
    expect("BIND resolves a name server", HOST1, [*resolve, f"ns1.{DOMAIN}"])
    expect("BIND follows an alias", HOST1, [*resolve, f"www.{DOMAIN}"])
    expect("BIND finds the mail server", f"10 mail.{DOMAIN}.", [*resolve, DOMAIN, "MX"])

    options = ["--no-ipv6", "--no-progress", "--level", "NOTICE", "--show-testcase"]
    print(report := run("zonemaster-cli", "--hints", hints, *options, DOMAIN))
    if re.search(" (ERROR|CRITICAL) ", report):
        sys.exit("FAILED: Zonemaster found an error")
    print("ok: Zonemaster found no error")


if __name__ == "__main__":
    run("ip", "link", "set", "lo", "up")
    for own_address in [HOST1, HOST2, ROOT, PARENT]:
        run("ip", "address", "add", f"{own_address}/32", "dev", "lo")
    with temporary(NameServers, 2) as name_servers:
        check(name_servers)
