// Tests socat and curl against the names of examples/rendezvous. The program that a name leads to
// is behind a router, and moves to another one while socat talks to it. Then the caller is behind a
// router too.
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import type { Internet, Machine } from '../../support/internet.ts'
import { LAUNCHER } from '../../support/program.ts'

const PORT = 8_100
const DATAGRAMS = new URL('./datagrams.ts', import.meta.url).pathname
/** On a machine that is not busy, the session resumes after some seconds. */
const MOVE_MS = 60_000

/** @throws Error if a packet does not arrive */
export async function runRendezvous(internet: Internet): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-rendezvous-'))
  /** Returns the flags with which other machines join this one. */
  const serve = async (machine: Machine, bootstrap: readonly string[] = []) => {
    const node = [
      '--data',
      join(folder.path, machine.name),
      '--http',
      '127.0.0.1:0',
      '--json',
      ...bootstrap
    ]
    const served = internet.start(machine, [
      LAUNCHER,
      'serve',
      'rendezvous',
      '--address',
      `0.0.0.0:${PORT}`,
      '--insecure',
      ...node
    ])
    for await (const line of createInterface({ input: served.stdout! })) {
      if (!line.includes('"started"')) continue
      const { addresses } = JSON.parse(line) as { addresses: string[] }
      return addresses
        .filter((one) => !one.includes('/127.0.0.1/'))
        .flatMap((one) => ['--bootstrap', one])
    }
    throw new Error(`${machine.name}: the program did not start`)
  }
  const first = await internet.server('names-1', 50)
  const second = await internet.server('names-2', 51)
  const home = await internet.home(
    'names-home',
    await internet.router('names-before', 'full-cone', 161),
    50
  )
  const bootstrap = await serve(first)
  const caller = await internet.home(
    'names-caller',
    await internet.router('names-router', 'symmetric', 160),
    50
  )
  await Promise.all([second, home, caller].map((machine) => serve(machine, bootstrap)))

  // It answers each caller with what it gets.
  internet.start(home, ['UDP4-LISTEN:5000,fork', 'EXEC:cat'], 'socat')
  // curl asks again only after a timeout or a status such as 503, which a node answers until it has
  // found its peers.
  const curl = (machine: Machine, ...args: readonly string[]) =>
    internet
      .run(
        machine,
        `curl -sSf --retry 60 --retry-delay 1 ${args.map((arg) => `'${arg}'`).join(' ')}`
      )
      .trim()
  curl(home, '-X', 'PUT', '-u', 'ann:secret', `http://127.0.0.1:${PORT}/echo?to=udp:5000`)
  const port = curl(second, '-X', 'PUT', `http://127.0.0.1:${PORT}/echo`)
  const talking = internet.start(second, ['-', `UDP4:127.0.0.1:${port}`], 'socat')
  const heard = new Set<string>()
  createInterface({ input: talking.stdout! }).on('line', (line) => heard.add(line))
  /** How long it takes until an answer comes. Datagrams may be lost. */
  const say = async (text: string) => {
    const from = performance.now()
    for (let number = 0; ![...heard].some((line) => line.startsWith(text)); number++) {
      if (performance.now() - from > MOVE_MS) throw new Error(`socat got no answer to "${text}"`)
      talking.stdin!.write(`${text} ${number}\n`)
      await pause(200)
    }
    return Math.round(performance.now() - from)
  }
  console.log(`socat: answered by a program behind a router after ${await say('here')} ms`)
  const elsewhere = await internet.router('names-after', 'port-restricted', 162)
  internet.disconnect(home)
  internet.connect(home, elsewhere, 78)
  console.log(
    `socat: answered again after ${await say('there')} ms, when that had moved to another router`
  )

  internet.start(home, [DATAGRAMS, 'echo', '5001'])
  curl(home, '-X', 'PUT', '-u', 'ann:secret', `http://127.0.0.1:${PORT}/game?to=udp:5001`)
  const sender = internet.start(caller, [
    DATAGRAMS,
    'send',
    curl(caller, '-X', 'PUT', `http://127.0.0.1:${PORT}/game`)
  ])
  createInterface({ input: sender.stdout! }).on('line', (line) =>
    console.log(`between two routers: ${line}`)
  )
  if ((await once(sender, 'close'))[0] !== 0)
    throw new Error('datagrams between two routers found no relay')
}
