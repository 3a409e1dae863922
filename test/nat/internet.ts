// A simulated Internet for tests: network namespaces joined by a bridge, some of them behind routers of four kinds. Nothing in it reaches
// the network of the machine, and all of it ends with this process.
//
//     203.0.113.0/24   bridge ── server 203.0.113.10 …
//                             ── router 203.0.113.101 ── 192.168.1.0/24 ── home 192.168.1.10 …
//                             ── carrier 203.0.113.102 ── 100.64.0.0/24 ── router 100.64.0.11 ── 192.168.1.0/24 ── home …
//
// All routers but those of carriers give their homes the same private addresses, as consumer routers do.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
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
 * None admits inbound TCP connections, or packets of unknown connections.
 */
export type Router = 'full-cone' | 'restricted' | 'port-restricted' | 'symmetric' | 'forgetful'

/** A machine: the process that keeps its namespace open. */
export interface Machine {
  readonly name: string
  readonly pid: number
  /** For a router: its LAN's address without the last octet. */
  readonly lan?: string
}

const OPEN = '203.0.113'
const HOME = '192.168.1'
const CARRIER = '100.64.0'

const OUTSIDE = 'HALLEY_NAT_OUTSIDE'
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
  const { status } = spawnSync('unshare', [...namespace, process.execPath, ...process.argv.slice(1)], {
    env: { ...process.env, [OUTSIDE]: networkOf('self') },
    stdio: 'inherit'
  })
  return status ?? 1
}

export class Internet {
  readonly #programs: ChildProcess[] = []
  /** The links of the open network: the bridge's port, and the machine and device at its other end. */
  readonly #plugs: (readonly [string, Machine, string])[] = []
  #links = 0

  constructor() {
    if (!isInside()) throw new Error('call enterInternet first')
    sh('ip link set lo up')
    sh(
      'ip link add name internet type bridge && ip link set internet up && ip addr add 203.0.113.1/24 dev internet'
    )
  }

  /** A machine that everybody can reach. @param host the last number of its address */
  async server(name: string, host: number): Promise<Machine> {
    return this.home(name, undefined, host)
  }

  /**
   * @param host the last number of its outer address
   * @param carrier the router behind which this one is; then its own homes are behind two
   */
  async router(name: string, kind: Router, host: number, carrier?: Machine): Promise<Machine> {
    return this.#router(name, kind, host, HOME, carrier)
  }

  /** A carrier-grade NAT, with routers behind it. */
  async carrier(name: string, kind: Router, host: number): Promise<Machine> {
    return this.#router(name, kind, host, CARRIER)
  }

  /** A machine behind a router. */
  async home(name: string, router: Machine | undefined, host: number): Promise<Machine> {
    const home = await this.#machine(name)
    this.connect(home, router, host)
    return home
  }

  /** Plugs a machine into the network of a router, or else into the open one. */
  connect(machine: Machine, router: Machine | undefined, host: number, device = 'eth0'): void {
    const port = `port${this.#links++}`
    const lan = router?.lan ?? OPEN
    const plug = `ip link add name ${port} type veth peer name ${device} netns ${machine.pid}`
    if (router === undefined) sh(`${plug} && ip link set ${port} master internet up`)
    else this.run(router, `${plug} && ip link set ${port} master lan up`)
    this.run(machine, `ip addr add ${lan}.${host}/24 dev ${device} && ip link set ${device} up`)
    if (router !== undefined) this.run(machine, `ip route add default via ${lan}.1`)
    else this.#plugs.push([port, machine, device])
  }

  /** Applies a rule of nftables to each packet that arrives from the open network, in place of the last one. */
  filter(rule: string): void {
    for (const [, machine, device] of this.#plugs) {
      const chain = `chain in { type filter hook prerouting priority -300; iifname "${device}" ${rule}; }`
      this.run(
        machine,
        'nft -f -',
        `table inet faults\nflush table inet faults\ntable inet faults { ${chain}; }\n`
      )
    }
  }

  /** Puts this round trip between the machines of the open network. Each link is led through wirefilter, because not every kernel has netem. */
  delay(ms: number): void {
    const folder = mkdtempSync(join(tmpdir(), 'halley-nat-'))
    process.once('exit', () => rmSync(folder, { recursive: true }))
    for (const [port] of this.#plugs)
      sh(`ip link add name ${port}x up type bridge
        ip tuntap add ${port}a mode tap; ip link set ${port}a master ${port}x up
        ip tuntap add ${port}b mode tap; ip link set ${port}b master internet up
        vde_switch --daemon --hub --tap ${port}a --sock ${folder}/${port} </dev/null >/dev/null 2>&1
        timeout 60 sh -c 'until [ -S ${folder}/${port}/ctl ]; do sleep 0.1; done'
        setsid -f sh -c 'sleep infinity | wirefilter -v ${folder}/${port}:tap://${port}b -d ${ms / 4}' </dev/null >/dev/null 2>&1
        timeout 60 sh -c 'until bridge link show dev ${port}b | grep -q forwarding; do sleep 0.1; done'
        ip link set ${port} master ${port}x`)
  }

  /** Gives an address a name. The simulated Internet has mounts of its own, so only its programs see that. */
  name(name: string, ip: string): void {
    const folder = mkdtempSync(join(tmpdir(), 'halley-nat-'))
    process.once('exit', () => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${ip} ${name}\n`)
    execFileSync('mount', ['--bind', join(folder, 'hosts'), '/etc/hosts'])
  }

  /** Restarts a router, which forgets all mappings. @param host the last number of its new outer address, if that changes */
  restart(router: Machine, host?: number): void {
    // Linux forgets what it has translated for a device that goes down.
    this.run(router, 'ip link set wan down')
    if (host !== undefined)
      this.run(router, `ip addr flush dev wan && ip addr add ${OPEN}.${host}/24 dev wan`)
    this.run(router, 'ip link set wan up')
  }

  /** Pulls the plug of a machine. */
  disconnect(home: Machine): void {
    this.run(home, 'ip link delete eth0')
  }

  /** Runs a shell command at a machine. */
  run(machine: Machine, command: string, input = ''): string {
    return execFileSync('nsenter', [...into(machine), 'sh', '-ec', command], { encoding: 'utf8', input })
  }

  /** Starts a program at a machine, or else Node.js. */
  start(machine: Machine, args: readonly string[], program = process.execPath): ChildProcess {
    const child = spawn('nsenter', [...into(machine), program, ...args], {
      stdio: ['pipe', 'pipe', 'inherit']
    })
    this.#programs.push(child)
    return child
  }

  /** Kills the programs, and waits for them. They would also end with this process, but their CPU time would then not be counted. */
  async close(): Promise<void> {
    const running = this.#programs.filter((child) => child.kill('SIGKILL'))
    await Promise.all(running.map((child) => once(child, 'exit')))
  }

  async #router(name: string, kind: Router, host: number, lan: string, carrier?: Machine): Promise<Machine> {
    const router = { ...(await this.#machine(name)), lan }
    this.connect(router, carrier, host, 'wan')
    this.run(router, 'sysctl -qw net.ipv4.ip_forward=1 2>/dev/null || echo 1 > /proc/sys/net/ipv4/ip_forward')
    this.run(
      router,
      `ip link add name lan type bridge && ip link set lan up && ip addr add ${lan}.1/24 dev lan`
    )
    this.run(router, 'nft -f -', rulesOf(kind))
    return router
  }

  async #machine(name: string): Promise<Machine> {
    const pid = spawn('unshare', HOLDER, { stdio: 'ignore' }).pid as number
    while (networkOf(pid) === networkOf('self')) await pause(5)
    const machine = { name, pid }
    this.run(machine, 'ip link set lo up')
    return machine
  }
}

function sh(command: string): void {
  execFileSync('sh', ['-ec', command])
}

function into({ name, pid }: Machine): string[] {
  const network = networkOf(pid)
  if (network === networkOf('self') || network === process.env[OUTSIDE])
    throw new Error(`${name} has no network of its own`)
  return ['--target', String(pid), '--net']
}

function networkOf(pid: number | 'self'): string {
  return readlinkSync(`/proc/${pid}/ns/net`)
}

// nftables knows port-restricted and symmetric routers itself. For the other two, what comes to a port is sent on to the machine that sent
// from there last.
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
`
}
