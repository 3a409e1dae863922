// SIPp and baresip against the SIP proxy (examples/telephone) on three machines, one of which dies.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Programs } from '../support/program.ts'
import { startServed } from '../support/served.ts'
import { hostAt } from './namespace.ts'

const PORT = 5060
const CALLS = 100
const CALLS_A_SECOND = 20

const REGISTER = `<?xml version="1.0"?>
<scenario name="register">
<send retrans="500"><![CDATA[
REGISTER sip:[remote_ip] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:bob@[remote_ip]>;tag=[call_number]
To: <sip:bob@[remote_ip]>
Call-ID: [call_id]
CSeq: 1 REGISTER
Contact: <sip:bob@[local_ip]:[local_port]>
Content-Length: 0

]]></send>
<recv response="401" auth="true"/>
<send retrans="500"><![CDATA[
REGISTER sip:[remote_ip] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <sip:bob@[remote_ip]>;tag=[call_number]
To: <sip:bob@[remote_ip]>
Call-ID: [call_id]
CSeq: 2 REGISTER
Contact: <sip:bob@[local_ip]:[local_port]>
[authentication username=bob password=secret]
Content-Length: 0

]]></send>
<recv response="200"/>
</scenario>
`

/** How baresip is used without a sound card. */
const configOf = (host: string) => `sip_listen ${host}:${PORT}
net_interface lo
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

/** The clients that are installed. */
export function telephones(): string[] {
  return ['sipp', 'baresip'].filter(
    (name) => spawnSync(name, ['-h'], { stdio: 'ignore' }).error === undefined
  )
}

/** @throws Error if a telephone cannot register, or a call fails */
export async function runTelephones(clients: readonly string[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'halley-telephone-'))
  const programs = new Programs()
  const start = (host: number, bootstrap: readonly string[] = []) =>
    startServed(programs, 'telephone', `${hostAt(host)}:${PORT}`, ...bootstrap)
  const run = (command: string, ...args: readonly string[]) => programs.start(command, args, { cwd: folder })
  const sipp = (host: number, through: number, ...args: readonly string[]) =>
    run('sipp', `${hostAt(through)}:${PORT}`, '-i', hostAt(host), '-p', '5070', '-nostdin', ...args)
  /** Bob answers all calls, which come through this machine. */
  const call = async (through: number) => {
    const name = `calls through ${through}`
    const measured = ['-trace_rtt', '-rtt_freq', '1', '-trace_stat', '-stf', join(folder, name)]
    const count = ['-m', `${CALLS}`, '-r', `${CALLS_A_SECOND}`]
    const calling = sipp(5, through, '-sn', 'uac', '-s', 'bob', ...count, ...measured)
    await calling.succeeds()
    const times = readFileSync(join(folder, `uac_${calling.child.pid}_rtt.csv`), 'utf8')
      .trim()
      .split('\n')
      .slice(1)
      .map((line) => Number(line.split(';')[1]))
      .sort((a, b) => a - b)
    console.log(
      `sipp: ${CALLS} calls through machine ${through}, half of them answered within ${times[CALLS / 2]} ms`
    )
  }
  try {
    const first = await start(1)
    await Promise.all([start(2, first.bootstrap), start(3, first.bootstrap)])
    for (const user of ['ann', 'bob', 'carl'])
      await run('curl', '-sSf', '-X', 'PUT', '-u', `${user}:secret`, `http://${hostAt(2)}:${PORT}`).succeeds()
    if (clients.includes('sipp')) {
      writeFileSync(join(folder, 'register.xml'), REGISTER)
      await sipp(4, 1, '-sf', 'register.xml', '-m', '1').succeeds()
      sipp(4, 1, '-sn', 'uas')
      await call(2)
      await first.program.stop('SIGKILL')
      await call(3)
    }
    if (clients.includes('baresip'))
      for (const protocol of ['udp', 'tcp']) {
        const telephone = (user: string, host: number, through: number, ...args: readonly string[]) => {
          const settings = join(folder, `${user} ${protocol}`)
          mkdirSync(settings)
          const address = `<sip:${user}@${hostAt(through)};transport=${protocol}>`
          writeFileSync(
            join(settings, 'accounts'),
            `${address};auth_pass=secret;answermode=auto;regint=600\n`
          )
          writeFileSync(join(settings, 'config'), configOf(hostAt(host)))
          return run('baresip', '-f', settings, ...args)
        }
        const ann = telephone('ann', 6, 2)
        const carl = telephone('carl', 7, 3)
        for (const one of [ann, carl]) await one.prints('registered successfully')
        carl.child.stdin!.write(`/dial sip:ann@${hostAt(3)}\n`)
        for (const one of [ann, carl]) await one.prints('Call established')
        carl.child.stdin!.write('/hangup\n')
        await ann.prints('session closed')
        for (const one of [ann, carl]) await one.stop()
        console.log(`baresip: a call by ${protocol}`)
      }
  } finally {
    await programs.stop()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
