// `npm run fuzz:network`: starts two nodes, and sends them odd messages on every port and in every
// protocol.
//
// A seed repeats the messages that the fuzzer begins with. It does not repeat their timing, or the
// answers that depend on the node.
import { randomInt } from 'node:crypto'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { fail, program, requireInstalled } from '../../support/parts.ts'
import { LOOPBACK, seal } from './place.ts'

const USAGE = `Usage: npm run fuzz:network -- [options]
  --minutes NUMBER     how long (default: 1); a run continues until it has reached all protocols
  --quick              only until all protocols are reached; the guarded node gets those that its setup changes
  --seed TEXT          default: a new one
  --only PROTOCOL      only this one; repeatable
  --setup NAME         only "open" (xor), or only "guarded" (ring, tokens, TLS, secret)
  --launcher FILE      bin/halley.js of another checkout
  --loopback           do without a network namespace: leaves out upnp and punch, and mutates no addresses`

/** The protocols in which tokens, TLS, a secret or a ring make a difference. */
const GUARDED: ReadonlySet<string> = new Set(['http', 'websocket', 'node', 'greeting'])

/** On loopback a node has no UDP socket, and a search for routers would leave the machine. */
const SEALED_ONLY: ReadonlySet<string> = new Set(['punch', 'upnp'])

const { values: options } = parseArgs({
  options: {
    minutes: { type: 'string', default: '1' },
    quick: { type: 'boolean' },
    seed: { type: 'string', default: String(randomInt(1e9)) },
    only: { type: 'string', multiple: true },
    setup: { type: 'string' },
    launcher: { type: 'string' },
    loopback: { type: 'boolean' },
    help: { type: 'boolean' }
  }
})

const place = options.loopback || options.help ? LOOPBACK : seal()
// Loaded only now, because `seal` restarts the program.
const [{ fuzz, PROTOCOLS }, { Session }, { SETUPS }] = await Promise.all([
  import('./run.ts'),
  import('./session.ts'),
  import('./target.ts')
])

const protocols = options.only ?? Object.keys(PROTOCOLS)
const setups = SETUPS.filter(({ name }) => name === (options.setup ?? name))
const ms = options.quick ? 0 : Number(options.minutes) * 60_000
if (
  options.help ||
  !(ms >= 0) ||
  setups.length === 0 ||
  !protocols.every((name) => Object.hasOwn(PROTOCOLS, name))
) {
  console.log(`${USAGE}\nProtocols: ${Object.keys(PROTOCOLS).join(', ')}`)
  process.exit(options.help ? 0 : 1)
}

const sessions = setups.flatMap((setup) => {
  const chosen = protocols
    .filter((name) => place.isSealed || !SEALED_ONLY.has(name))
    // There is one mock router, which serves the open node.
    .filter((name) => !setup.isGuarded || (options.quick ? GUARDED.has(name) : name !== 'upnp'))
  return chosen.length === 0 ? [] : [new Session(options.seed, setup, place, chosen)]
})
for (const name of options.only ?? [])
  if (!sessions.some((session) => session.protocols.includes(name)))
    fail(`these options leave out ${name}`)
if (sessions.some(({ setup }) => setup.isGuarded)) requireInstalled([program('openssl')])

// The nodes and their folders are removed on exit.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

console.log(`seed ${options.seed}`)
const plan = { ms, launcher: options.launcher && resolve(options.launcher), say: console.log }
await Promise.all(
  sessions.map(async (session) => {
    if (!(await fuzz(session, plan))) process.exit(1)
  })
)
console.log('passed')
process.exit(0)
