// Tests SIPp and baresip against the SIP proxy (`halley serve telephone`) on three machines, one of
// which dies.
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { serveDns } from '../../../../packages/applications/servers/src/web-cache/dns.ts'
import { ip4 } from '../../../support/internet.ts'
import { nameOf } from '../hosts.ts'
import { HESITATION_MS, type Scene } from './scene.ts'

const PORT = 5060
const DNS_PORT = 5_301
const CALLS = 100
const CALLS_A_SECOND = 20
const PHONES = 300

const register = (user: string, sequence: number, proof = '') => `<send retrans="500"><![CDATA[
REGISTER sip:[remote_host] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:${user}@[remote_host]>;tag=[call_number]
To: <sip:${user}@[remote_host]>
Call-ID: [call_id]
CSeq: ${sequence} REGISTER
Contact: <sip:${user}@[local_ip]:[local_port]>
${proof}Content-Length: 0

]]></send>`

const scenarioOf = (...steps: readonly string[]) =>
  `<?xml version="1.0"?>\n<scenario name="register">\n${steps.join('\n')}\n<recv response="200"/>\n</scenario>\n`

const BOB = scenarioOf(
  register('bob', 1),
  '<recv response="401" auth="true"/>',
  register('bob', 2, '[authentication username=bob password=secret]\n')
)

/** How baresip is used without a sound card. */
const configOf = (host: string) => `sip_listen ${host}:${PORT}
net_interface lo
dns_server ${host}:${DNS_PORT}
audio_player aubridge,a
audio_source aubridge,a
audio_alert aubridge,a
module_path /usr/lib/baresip/modules
module stdio.so
module g711.so
module aubridge.so
module_tmp account.so
module_app menu.so
`

export async function runTelephone(scene: Scene): Promise<void> {
  const sipp = (host: number, through: number, ...args: readonly string[]) =>
    scene.start(
      'sipp',
      `${nameOf(through)}:${PORT}`,
      '-i',
      ip4(host),
      '-p',
      '5070',
      '-nostdin',
      ...args
    )
  /** Bob answers all calls, which come through this machine. */
  const call = async (through: number) => {
    const count = ['-m', `${CALLS}`, '-r', `${CALLS_A_SECOND}`]
    const calling = sipp(
      5,
      through,
      '-sn',
      'uac',
      '-s',
      'bob',
      ...count,
      '-trace_rtt',
      '-rtt_freq',
      '1'
    )
    await calling.succeeds()
    const lines = readFileSync(join(scene.folder, `uac_${calling.child.pid}_rtt.csv`), 'utf8')
      .trim()
      .split('\n')
    const times = lines.slice(1).map((line) => Number(line.split(';')[1]))
    const median = times.sort((a, b) => a - b)[CALLS / 2]
    console.log(
      `ok: ${CALLS} calls through machine ${through}, half of them answered within ${median} ms`
    )
  }

  const [first] = await scene.machines((host) => ['--name', nameOf(host)])
  for (const user of ['bob', 'ann-udp', 'ann-tcp', 'carl-udp', 'carl-tcp'])
    await scene.run('curl', '-sSf', '-X', 'PUT', '-u', `${user}:secret`, scene.url(2))
  const phones = scene.write('phones.xml', scenarioOf(register('phone[call_number]', 1)))
  await sipp(
    4,
    1,
    '-sf',
    phones,
    '-m',
    `${PHONES}`,
    '-r',
    `${PHONES}`,
    '-rp',
    '10',
    '-l',
    `${PHONES}`
  ).succeeds()
  console.log(`ok: ${PHONES} phones register at once`)
  await sipp(4, 1, '-sf', scene.write('bob.xml', BOB), '-m', '1').succeeds()
  sipp(4, 1, '-sn', 'uas')
  await call(2)
  await first.program.stop('SIGKILL')
  await call(3)
  const stopping = new AbortController()
  const calls = [talk(scene, 'udp', 6, stopping.signal), talk(scene, 'tcp', 8, stopping.signal)]
  await Promise.all(calls).finally(() => stopping.abort())
}

/**
 * Two people at different machines: the phone rings for a while, and they talk for a while.
 * @param host of the first of two phones
 */
async function talk(
  scene: Scene,
  protocol: string,
  host: number,
  stopping: AbortSignal
): Promise<void> {
  const phone = async (name: string, own: string, through: number) => {
    // baresip asks a DNS server, and does not read the file of hosts.
    const machine = { nearest: () => [ip4(through)] }
    await serveDns(
      { address: own, port: DNS_PORT },
      { names: [nameOf(through)], proxies: machine, servers: machine },
      stopping
    )
    const user = `${name}-${protocol}`
    mkdirSync(join(scene.folder, user))
    scene.write(
      `${user}/accounts`,
      `<sip:${user}@${nameOf(through)};transport=${protocol}>;auth_pass=secret;regint=600\n`
    )
    scene.write(`${user}/config`, configOf(own))
    const program = scene.start('baresip', '-f', join(scene.folder, user))
    await program.prints('registered successfully')
    return program
  }
  const [ann, carl] = [await phone('ann', ip4(host), 2), await phone('carl', ip4(host + 1), 3)]
  carl.child.stdin?.write(`/dial sip:ann-${protocol}@${nameOf(3)};transport=${protocol}\n`)
  await ann.prints('Incoming call')
  await pause(HESITATION_MS)
  ann.child.stdin?.write('/accept\n')
  for (const one of [ann, carl]) await one.prints('Call established')
  await pause(HESITATION_MS)
  carl.child.stdin?.write('/hangup\n')
  await ann.prints('session closed')
  console.log(`ok: baresip, a call by ${protocol} that rings for ${HESITATION_MS / 1_000} s`)
}
