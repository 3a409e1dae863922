// curl and the ntfy client against the topics (examples/topics) on three machines, one of which dies while messages are published.
import { spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import { Programs } from '../support/program.ts'
import { startServed } from '../support/served.ts'
import { until } from '../support/wait.ts'
import { hostAt } from './namespace.ts'

const PORT = 8_100
const MESSAGES = 60

/** The clients that are installed: each subscribes, and publishes a message. */
export function ntfyClients(): string[] {
  return ['curl', 'ntfy'].filter((name) => spawnSync(name, ['--help'], { stdio: 'ignore' }).status === 0)
}

/** @throws Error if a subscriber misses a message, or gets one twice */
export async function runNtfy(clients: readonly string[]): Promise<void> {
  const programs = new Programs()
  const start = (host: number, bootstrap: readonly string[] = []) =>
    startServed(programs, 'topics', `${hostAt(host)}:${PORT}`, ...bootstrap)
  const url = (host: number, topic = 'news') => `http://${hostAt(host)}:${PORT}/${topic}`
  const run = (command: string, ...args: readonly string[]) =>
    programs.start(command, args, { stdin: 'ignore' })
  /** The ids and texts that a subscriber gets, as they come. */
  const subscribe = (client: string, host: number, since: string, topic?: string) => {
    const words =
      client === 'curl'
        ? ['-sSN', `${url(host, topic)}/json?since=${since}`]
        : ['subscribe', '--since', since, url(host, topic)]
    const got: { id: string; message: string }[] = []
    createInterface(run(client, ...words).child.stdout!).on('line', (line) => {
      const told = JSON.parse(line)
      if (told.event === 'message') got.push(told)
    })
    return got
  }
  const publish = async (client: string, host: number, message: string, pause?: string) => {
    const to = url(host, pause && 'later')
    const words =
      client === 'curl'
        ? ['-sSf', '-d', message, ...(pause ? ['-H', `In: ${pause}`] : []), to]
        : ['publish', ...(pause ? ['--in', pause] : []), to, message]
    await run(client, ...words).succeeds()
  }
  const check = async (who: string, got: readonly { message: string }[], wanted: readonly string[]) => {
    await until(
      () => got.length >= wanted.length,
      () => `${who} to get ${wanted}; it has ${got.map(({ message }) => message)}`
    )
    const messages = got.map(({ message }) => message)
    if (messages.join() !== wanted.join()) throw new Error(`${who} got ${messages}, and not ${wanted}`)
    console.log(`${who}: ${messages.length} messages, each once`)
  }
  try {
    const { bootstrap } = await start(1)
    const [, dying] = await Promise.all([start(2, bootstrap), start(3, bootstrap)])
    const publishers = clients.flatMap((client) => [1, 2].map((host) => [client, host] as const))
    // So that the subscribers have something to begin after.
    await publish(clients[0]!, 1, 'first')
    // The machine that takes this message is gone when it is due.
    for (const [at, client] of clients.entries()) await publish(client, 3, client, `${10 + at}s`)
    const late = clients.map((client) => subscribe(client, 1, 'all', 'later'))
    const staying = clients.map((client) => subscribe(client, 1, 'all'))
    const leaving = clients.map((client) => subscribe(client, 3, 'all'))
    const messages = Array.from({ length: MESSAGES }, (_, at) => `${at}`)
    for (const [at, message] of messages.entries()) {
      if (at === MESSAGES / 2) {
        await until(() => leaving.every((got) => got.length > 0))
        await dying.program.stop('SIGKILL')
      }
      await publish(...publishers[at % publishers.length]!, message)
    }
    const all = ['first', ...messages]
    for (const [at, client] of clients.entries()) {
      await check(`${client}, which stayed`, staying[at]!, all)
      await check(`${client}, messages for later`, late[at]!, clients)
      const before = leaving[at]!
      const last = before.at(-1)
      if (last === undefined) throw new Error(`${client} got nothing from the machine that died`)
      const returned = subscribe(client, 2, last.id)
      await check(`${client}, which returned elsewhere`, returned, all.slice(before.length))
    }
  } finally {
    await programs.stop()
  }
}
