// Tests curl and the ntfy client against the topics (`halley serve topics`) on three machines, one
// of which dies while messages are published.
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../../support/wait.ts'
import { compareWithNtfy } from './ntfy.ts'
import { check, HESITATION_MS, type Scene } from './scene.ts'

const CLIENTS = ['curl', 'ntfy']
const MESSAGES = 60
const BURST = 300

/** The messages that a subscriber has got so far. */
type Got = () => { id: string; message: string }[]

export async function runTopics(scene: Scene): Promise<void> {
  const subscribe = (client: string, host: number, topic: string, since = 'all'): Got => {
    const url = scene.url(host, `/${topic}`)
    const words =
      client === 'curl'
        ? ['-sSN', `${url}/json?since=${since}`]
        : ['subscribe', '--since', since, url]
    const program = scene.start(client, ...words)
    return () =>
      program.lines.map((line) => JSON.parse(line)).filter(({ event }) => event === 'message')
  }
  const publish = (
    client: string,
    host: number,
    topic: string,
    message: string,
    delay?: string
  ) => {
    const url = scene.url(host, `/${topic}`)
    return client === 'curl'
      ? scene.run(client, '-sSf', '-d', message, ...(delay ? ['-H', `In: ${delay}`] : []), url)
      : scene.run(client, 'publish', ...(delay ? ['--in', delay] : []), url, message)
  }
  const textsOf = async (got: Got, count: number) => {
    await until(
      () => got().length >= count,
      () => `${count} messages, and not only ${got().length}`
    )
    return got().map(({ message }) => message)
  }

  const [, , dying] = await scene.machines()
  await publish('curl', 1, 'news', 'first')
  // The Raft group of a topic goes quiet after 10 s without requests, so this waits longer.
  const slowly = async () => {
    await publish('curl', 1, 'quiet', 'before')
    const got = subscribe('ntfy', 2, 'quiet')
    await pause(2 * HESITATION_MS)
    await publish('curl', 1, 'quiet', 'after')
    check('a message after a long silence', await textsOf(got, 2), ['before', 'after'])
  }
  const burst = async () => {
    const texts = Array.from({ length: BURST + 1 }, (_, at) => `${at}`)
    await publish('curl', 1, 'busy', '0')
    const subscribers = [1, 2].map((host) => subscribe('curl', host, 'busy'))
    for (const got of subscribers) await textsOf(got, 1)
    await scene.burst(
      texts.slice(1).map((data, at) => ({ data, url: scene.url((at % 3) + 1, '/busy') }))
    )
    const [first = [], second] = await Promise.all(
      subscribers.map((got) => textsOf(got, texts.length))
    )
    check(`${BURST} messages at once`, first.toSorted(), texts.sort())
    check('their order at another machine', second, first)
  }
  await Promise.all([slowly(), burst().then(() => compareWithNtfy(scene))])

  // The machine that takes these messages is gone when they are due.
  for (const [at, client] of CLIENTS.entries())
    await publish(client, 3, 'later', client, `${10 + at}s`)
  const late = CLIENTS.map((client) => subscribe(client, 1, 'later'))
  const staying = CLIENTS.map((client) => subscribe(client, 1, 'news'))
  const leaving = CLIENTS.map((client) => subscribe(client, 3, 'news'))
  const publishers = CLIENTS.flatMap((client) => [1, 2].map((host) => [client, host] as const))
  const messages = Array.from({ length: MESSAGES }, (_, at) => `${at}`)
  for (const [at, message] of messages.entries()) {
    if (at === MESSAGES / 2) {
      await until(() => leaving.every((got) => got().length > 0))
      await dying.program.stop('SIGKILL')
    }
    await publish(...publishers[at % publishers.length]!, 'news', message)
  }
  const all = ['first', ...messages]
  for (const [at, client] of CLIENTS.entries()) {
    check(`${client}, which stayed`, await textsOf(staying[at]!, all.length), all)
    check(`${client}, messages for later`, await textsOf(late[at]!, CLIENTS.length), CLIENTS)
    const before = leaving[at]!()
    const missed = all.slice(before.length)
    const returned = subscribe(client, 2, 'news', before.at(-1)!.id)
    check(`${client}, which returned elsewhere`, await textsOf(returned, missed.length), missed)
  }
}
