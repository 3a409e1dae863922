// A simulated Internet for tests: network namespaces around a backbone, some of them behind
// routers. All of it ends with this process.
//
//     backbone ── server 12.10.0.2 and 2d00:10::2 …
//              ── router 12.101.0.2 ── 192.168.1.0/24 and 2d00:101:0:1::/64 ── home 192.168.1.10 …
//              ── carrier 12.102.0.2 ── 100.64.0.0/24
//                                       ── router 100.64.0.11 ── 192.168.1.0/24 ── home …
//
// The addresses are public ones, because libp2p and BitTorrent clients treat the ranges for
// documentation as private. So the backbone, in which this process runs, must have no way out, and
// `new Internet()` checks that first. It drops packets for private addresses without an answer.
//
// All routers but those of carriers give their homes the same private addresses, as consumer
// routers do.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readlinkSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

/**
 * The kinds of NAT, by who may send UDP packets in once a machine has sent from a port:
 *
 *   full-cone         anybody
 *   restricted        the addresses that the machine has sent to
 *   port-restricted   only those addresses and ports
 *   symmetric         the same, and each destination sees a different source port
 *   forgetful         like port-restricted, but drops mappings after 30 idle seconds, also for TCP
 *
 * None admits inbound TCP connections, or packets of unknown connections. IPv6 is not translated,
 * and its firewall admits only answers.
 */
export type Router = 'full-cone' | 'restricted' | 'port-restricted' | 'symmetric' | 'forgetful'

export type IpVersion = 4 | 6

/** A machine: the process that keeps its namespace open. */
export interface Machine {
  readonly name: string
  readonly pid: number
  readonly versions: readonly IpVersion[]
  /** For a router: the beginnings of the addresses in its LAN. */
  readonly lan?: Readonly<Record<IpVersion, string>>
}

/** The link between the backbone and a server or a router. */
interface Line {
  /** The backbone's end. */
  readonly port: string
  /** The machine's end. */
  readonly device: string
  readonly host: number
}

/**
 * The public address of a host from 1 to 255. No two hosts share a /16. Not every range works:
 * libtorrent's DHT ignores 11.0.0.0/8.
 */
export const ip4 = (host: number): string => `12.${host}.0.2`
/** No two hosts share a /32. */
export const ip6 = (host: number): string => `2d00:${host}::2`
export const publicIp = (version: IpVersion, host: number): string =>
  (version === 4 ? ip4 : ip6)(host)

const rangeOf = (version: IpVersion, host: number): string =>
  version === 4 ? `12.${host}.0.0/16` : `2d00:${host}::/32`

/** The backbone's own addresses, from which this process sends. */
export const BACKBONE = { 4: '12.0.0.1', 6: '2d00::1' } as const
const SUBNET_BITS = { 4: 24, 6: 64 }
/** The least that IPv6 allows, and what many tunnels have. */
export const TUNNEL_MTU = 1_280

const HOME = '192.168.1'
const CARRIER = '100.64.0'

/** Addresses can be used at once, and every packet takes the route that the test has laid. */
const SETTINGS = `for all in all default; do
    echo 0 > /proc/sys/net/ipv6/conf/$all/accept_dad
    echo 0 > /proc/sys/net/ipv6/conf/$all/accept_redirects
    echo 0 > /proc/sys/net/ipv4/conf/$all/send_redirects
  done
  ip link set lo up`
const FORWARD =
  'echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding'

const OUTSIDE = 'HALLEY_INTERNET_OUTSIDE'
const HOLDER = ['--net', 'sleep', 'infinity']

/** Whether this process runs in a namespace that `enterInternet` made. */
export function isInside(): boolean {
  const outside = process.env[OUTSIDE]
  if (outside === undefined) return false
  if (networkOf('self') === outside)
    throw new Error('this is the network of the machine, which is left alone')
  return true
}

/** Runs this program again in a new namespace. Returns its exit code. */
export function enterInternet(): number {
  const asRoot = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']
  const namespace = [...asRoot, '--net', '--pid', '--fork', '--mount-proc', '--kill-child']
  const probe = 'ip link add name probe type bridge && nft list tables'
  const tried = spawnSync('unshare', [...namespace, 'sh', '-c', probe], { encoding: 'utf8' })
  if (tried.status !== 0) {
    const why = tried.error?.message ?? tried.stderr.trim()
    console.error(
      `Nothing was run. This machine allows no network namespace with a bridge and nftables: ${why}`
    )
    return 1
  }
  const { status } = spawnSync(
    'unshare',
    [...namespace, process.execPath, ...process.argv.slice(1)],
    {
      env: { ...process.env, [OUTSIDE]: networkOf('self') },
      stdio: 'inherit'
    }
  )
  return status ?? 1
}

/** @throws Error unless this namespace is empty. It only reads. */
function requireNoWayOut(): void {
  if (!isInside()) throw new Error('call enterInternet first')
  const links: { ifname: string; link_type: string; flags: string[] }[] = JSON.parse(
    sh('ip -json link')
  )
  // Some kernels give each namespace an unused tunnel of each kind, which is down.
  const exits = links.filter(
    ({ ifname, link_type, flags }) =>
      ifname !== 'lo' && (link_type === 'ether' || flags.includes('UP'))
  )
  if (exits.length > 0)
    throw new Error(
      `nothing was sent, because ${exits.map(({ ifname }) => ifname).join(', ')} may lead out`
    )
}

export class Internet {
  readonly #programs: ChildProcess[] = []
  readonly #lines = new Map<Machine, Line>()
  readonly #folder: string
  #links = 0

  constructor() {
    requireNoWayOut()
    this.#folder = mkdtempSync(join(tmpdir(), 'halley-internet-'))
    process.once('exit', () => rmSync(this.#folder, { recursive: true }))
    // The machine's resolver might be reached by a Unix socket, and pass a question on.
    this.#replaceInEtc('nsswitch.conf', 'passwd: files\ngroup: files\nhosts: files\n')
    this.#replaceInEtc('resolv.conf', 'nameserver 127.0.0.1\n')
    this.#replaceInEtc('hosts', '127.0.0.1 localhost\n')
    sh(`${SETTINGS}; ${FORWARD}
      ip link add name internet address 02:00:00:00:00:01 up type bridge mcast_snooping 0
      ip addr add ${BACKBONE[4]}/8 dev internet; ip addr add ${BACKBONE[6]}/16 dev internet
      ip -4 route add blackhole default; ip -6 route add blackhole default`)
  }

  /** A machine that everybody can reach, at `ip4(host)` and `ip6(host)`. */
  async server(name: string, host: number, versions: readonly IpVersion[] = [4]): Promise<Machine> {
    const server = await this.#machine(name, versions)
    this.connect(server, undefined, host)
    return server
  }

  /**
   * @param host determines its outer addresses
   * @param carrier the router behind which this one is; then its own homes are behind two, and have
   *   only IPv4
   */
  async router(
    name: string,
    kind: Router,
    host: number,
    {
      carrier,
      versions = [4]
    }: { carrier?: Machine | undefined; versions?: readonly IpVersion[] } = {}
  ): Promise<Machine> {
    return this.#router(await this.#machine(name, versions), kind, host, HOME, carrier)
  }

  /** A carrier-grade NAT, with routers behind it. */
  async carrier(name: string, kind: Router, host: number): Promise<Machine> {
    return this.#router(await this.#machine(name, [4]), kind, host, CARRIER)
  }

  /** A machine behind a router, with the same IP versions. */
  async home(name: string, router: Machine, host: number): Promise<Machine> {
    const home = await this.#machine(name, router.versions)
    this.connect(home, router, host)
    return home
  }

  /** Plugs a machine into the network of a router, or else into the backbone. */
  connect(machine: Machine, router: Machine | undefined, host: number, device = 'eth0'): void {
    const port = `port${this.#links++}`
    const plug = `ip link add name ${port} type veth peer name ${device} netns ${machine.pid}`
    if (router === undefined) {
      sh(`${plug} && ip link set ${port} master internet up`)
      this.#lines.set(machine, { port, device, host })
    } else this.run(router, `${plug} && ip link set ${port} master lan up`)
    this.#configure(machine, router, host, device)
  }

  /**
   * Gives a server a further address.
   * @param machine undefined for this process, and for the programs that it starts itself
   */
  addAddress(machine: Machine | undefined, ip: string, subnetBits?: number): void {
    if (machine === undefined) return void sh(`ip addr replace ${ip} dev lo`)
    const address = subnetBits === undefined ? ip : `${ip}/${subnetBits}`
    this.run(machine, `ip addr replace ${address} dev ${this.#lineOf(machine).device}`)
    sh(`ip route replace ${ip} dev internet`)
  }

  /** Gives addresses a name, which only the programs of this Internet see. */
  name(name: string, ...ips: readonly string[]): void {
    appendFileSync(join(this.#folder, 'hosts'), ips.map((ip) => `${ip} ${name}\n`).join(''))
  }

  /**
   * Limits the line of a server or a router, in each direction. Its queue holds a fifth of a
   * second.
   */
  throttle(machine: Machine, kilobitsPerSecond = 1_000): void {
    const { port, device } = this.#lineOf(machine)
    const limit = `root tbf rate ${kilobitsPerSecond}kbit burst 10kb latency 200ms`
    sh(`tc qdisc replace dev ${port} ${limit}`)
    this.run(machine, `tc qdisc replace dev ${device} ${limit}`)
  }

  /**
   * Leads the line of a server or a router through a tunnel. A larger packet is answered by ICMP or
   * fragmented, and fragments are lost.
   */
  tunnel(machine: Machine): void {
    const { device, host } = this.#lineOf(machine)
    const narrow = `mtu lock ${TUNNEL_MTU}`
    for (const version of machine.versions) {
      sh(`ip route replace ${rangeOf(version, host)} dev internet ${narrow}`)
      if (version === 6 && machine.lan !== undefined)
        sh(`ip route replace ${machine.lan[6]}/64 via ${ip6(host)} ${narrow}`)
      this.run(
        machine,
        `ip route replace default via ${BACKBONE[version]} dev ${device} onlink ${narrow}`
      )
    }
    // This priority comes before the reassembly of fragments.
    const dropFragments = (ipv4: string, ipv6: string) => `table inet tunnel { chain in {
        type filter hook prerouting priority -450
        ${ipv4} ip frag-off & 0x3fff != 0 drop
        ${ipv6} exthdr frag exists drop
      }
    }\n`
    this.run(machine, 'nft -f -', dropFragments(`iifname "${device}"`, `iifname "${device}"`))
    sh('nft -f -', dropFragments(`ip saddr ${rangeOf(4, host)}`, `ip6 saddr ${rangeOf(6, host)}`))
  }

  /**
   * Makes the line of a server or a router lose every packet, without telling either end. Returns a
   * function that ends this gap.
   */
  interrupt(machine: Machine): () => void {
    const { device, host } = this.#lineOf(machine)
    const table = `inet gap${host}`
    const dropping = (...matches: string[]) => `table ${table} { chain in {
        type filter hook prerouting priority -500
        ${matches.map((match) => `${match} drop`).join('; ')}
      }
    }\n`
    // Neighbour discovery belongs to the link, which stays up.
    const notLocal = 'meta l4proto != ipv6-icmp'
    sh(
      'nft -f -',
      dropping(`ip saddr ${rangeOf(4, host)}`, `ip6 saddr ${rangeOf(6, host)} ${notLocal}`)
    )
    this.run(machine, 'nft -f -', dropping(`iifname "${device}" ${notLocal}`))
    return () => {
      sh(`nft delete table ${table}`)
      this.run(machine, `nft delete table ${table}`)
    }
  }

  /**
   * Applies a rule of nftables to each packet that arrives from the backbone, and removes the rule
   * of the previous call.
   */
  filter(rule: string, machines: Iterable<Machine> = this.#lines.keys()): void {
    for (const machine of machines) {
      const { device } = this.#lineOf(machine)
      const chain = `chain in { type filter hook prerouting priority -300; iifname "${device}" ${rule}; }`
      this.run(
        machine,
        'nft -f -',
        `table inet faults\nflush table inet faults\ntable inet faults { ${chain}; }\n`
      )
    }
  }

  /**
   * Sets the round-trip time between the servers and routers. Each link is led through wirefilter,
   * because not every kernel has netem.
   */
  delay(ms: number): void {
    const folder = this.#folder
    for (const { port } of this.#lines.values())
      sh(`ip link add name ${port}x up type bridge
        ip tuntap add ${port}a mode tap; ip link set ${port}a master ${port}x up
        ip tuntap add ${port}b mode tap; ip link set ${port}b master internet up
        vde_switch --daemon --hub --tap ${port}a --sock ${folder}/${port} </dev/null >/dev/null 2>&1
        timeout 60 sh -c 'until [ -S ${folder}/${port}/ctl ]; do sleep 0.1; done'
        setsid -f sh -c 'sleep infinity | wirefilter -v ${folder}/${port}:tap://${port}b -d ${ms / 4}' </dev/null >/dev/null 2>&1
        timeout 60 sh -c 'until bridge link show dev ${port}b | grep -q forwarding; do sleep 0.1; done'
        ip link set ${port} master ${port}x`)
  }

  /** Restarts a router, which forgets all mappings and comes back as another host. */
  restart(router: Machine, host: number): void {
    // Linux forgets what it has translated for a device that goes down.
    this.run(router, 'ip link set wan down && ip addr flush dev wan')
    this.#lines.set(router, { ...this.#lineOf(router), host })
    this.#configure(router, undefined, host, 'wan')
  }

  /** Pulls the plug of a machine. */
  disconnect(home: Machine): void {
    this.run(home, 'ip link delete eth0')
    this.#lines.delete(home)
  }

  /** Runs a shell command at a machine. */
  run(machine: Machine, command: string, input = ''): string {
    return execFileSync('nsenter', [...into(machine), 'sh', '-ec', command], {
      encoding: 'utf8',
      input
    })
  }

  /** Starts a program at a machine, or else Node.js. */
  start(machine: Machine, args: readonly string[], program = process.execPath): ChildProcess {
    const child = spawn('nsenter', [...into(machine), program, ...args], {
      stdio: ['pipe', 'pipe', 'inherit']
    })
    this.#programs.push(child)
    return child
  }

  /**
   * Kills the programs, and waits for them. They would also end with this process, but their CPU
   * time would then not be counted.
   */
  async close(): Promise<void> {
    const running = this.#programs.filter((child) => child.kill('SIGKILL'))
    await Promise.all(running.map((child) => once(child, 'exit')))
  }

  #configure(machine: Machine, router: Machine | undefined, host: number, device: string): void {
    this.run(machine, `ip link set ${device} up`)
    for (const version of machine.versions) {
      if (router?.versions.includes(version) === false) continue
      const lan = router?.lan?.[version]
      const ip = lan === undefined ? publicIp(version, host) : `${lan}${host}`
      const gateway = lan === undefined ? BACKBONE[version] : `${lan}1`
      this.run(
        machine,
        `ip addr add ${ip}/${SUBNET_BITS[version]} dev ${device}
        ip route add default via ${gateway} dev ${device} onlink`
      )
    }
  }

  #lineOf(machine: Machine): Line {
    const line = this.#lines.get(machine)
    if (line === undefined)
      throw new Error(`${machine.name} is not on the backbone: name its router`)
    return line
  }

  #replaceInEtc(name: string, content: string): void {
    writeFileSync(join(this.#folder, name), content)
    if (existsSync(`/etc/${name}`))
      execFileSync('mount', ['--bind', join(this.#folder, name), `/etc/${name}`])
  }

  #router(machine: Machine, kind: Router, host: number, lan: string, carrier?: Machine): Machine {
    const router = { ...machine, lan: { 4: `${lan}.`, 6: `2d00:${host}:0:1::` } }
    this.connect(router, carrier, host, 'wan')
    this.run(router, `${FORWARD}; ip link add name lan up type bridge mcast_snooping 0`)
    for (const version of router.versions)
      this.run(router, `ip addr add ${router.lan[version]}1/${SUBNET_BITS[version]} dev lan`)
    if (router.versions.includes(6)) sh(`ip route add ${router.lan[6]}/64 via ${ip6(host)}`)
    this.run(router, 'nft -f -', rulesOf(kind))
    return router
  }

  async #machine(name: string, versions: readonly IpVersion[]): Promise<Machine> {
    const pid = spawn('unshare', HOLDER, { stdio: 'ignore' }).pid as number
    while (networkOf(pid) === networkOf('self')) await pause(5)
    const machine = { name, pid, versions }
    this.run(machine, SETTINGS)
    return machine
  }
}

function sh(command: string, input = ''): string {
  return execFileSync('sh', ['-ec', command], { encoding: 'utf8', input })
}

/** The arguments with which `nsenter` runs a program at a machine. */
export function into({ name, pid }: Machine): string[] {
  const network = networkOf(pid)
  if (network === networkOf('self') || network === process.env[OUTSIDE])
    throw new Error(`${name} has no network of its own`)
  return ['--target', String(pid), '--net']
}

function networkOf(pid: number | 'self'): string {
  return readlinkSync(`/proc/${pid}/ns/net`)
}

// The nftables rules of a router. Plain masquerading gives port-restricted and symmetric NAT. For
// full-cone and restricted NAT, a packet that arrives at a port is forwarded to the machine that
// last sent from that port.
function rulesOf(kind: Router): string {
  const isOpen = kind === 'full-cone' || kind === 'restricted'
  const known = kind === 'restricted' ? 'ip saddr @contacted ' : ''
  return `
table ip router {
  ct timeout tcp-soon {
    protocol tcp;
    policy = { established : 30 }
  }
  ct timeout udp-soon {
    protocol udp;
    policy = { replied : 30 }
  }
  chain forget {
    type filter hook prerouting priority -200;
    ${kind === 'forgetful' ? 'ip protocol tcp ct timeout set "tcp-soon"\n    ip protocol udp ct timeout set "udp-soon"' : ''}
  }
  map senders { type inet_service : ipv4_addr; flags dynamic; timeout 5m; }
  set contacted { type ipv4_addr; flags dynamic; timeout 5m; }
  chain out {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
    ct status dnat accept
    ct state new tcp flags & (syn | ack) != syn drop
    iifname "lan" oifname "wan" ip protocol udp update @contacted { ip daddr }
    iifname "lan" oifname "wan" ip protocol udp update @senders { udp sport : ip saddr }
    iifname "lan" accept
  }
  chain self {
    type filter hook input priority 0; policy drop;
    ct state established,related accept
    iifname { "lan", "lo" } accept
  }
  chain in {
    type nat hook prerouting priority -100;
    ${isOpen ? `iifname "wan" ${known}dnat to udp dport map @senders` : ''}
  }
  chain translate {
    type nat hook postrouting priority 100;
    oifname "wan" masquerade${kind === 'symmetric' ? ' fully-random' : ''}
  }
}
table ip6 firewall {
  chain through {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
    iifname "lan" accept
  }
}
`
}
