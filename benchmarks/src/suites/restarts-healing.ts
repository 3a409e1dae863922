// The part of the suite `restarts` that heals partitions. It runs in a network namespace of its
// own, where a firewall drops all packets between the nodes. A proxy would not work: it hides TCP's
// retransmission backoff, which outlasts a partition by up to its length.
//
// Its arguments are the lengths of the partitions in seconds. It prints its rows as JSON.
import { execFileSync } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import { acquainted, Processes, type Started } from '../../../test/faults/force/processes.ts'
import type { Counter } from '../../../test/support/class-code.ts'
import { printIsolated } from '../isolated.ts'
import { HOST, PATIENT_MS, prepare, ROUNDS, type Row, type Times, UP_MS } from './restarts.ts'

const PARTITION = `table ip partition {
  chain input { type filter hook input priority 0; ip daddr ${HOST} drop; ip saddr ${HOST} drop; }
}`

await printIsolated(async () => {
  await using opened = new AsyncDisposableStack()
  const processes = opened.adopt(await Processes.create(), (all) => all.close())
  const start = (at: number, first?: Started): Promise<Started> =>
    processes.start(`node${at}`, first?.addresses, [], { listen: `/ip4/${HOST}/tcp/0` })
  const first = await start(0)
  const nodes = [first, ...(await Promise.all([1, 2, 3, 4].map((at) => start(at, first))))]
  await acquainted(nodes)
  const urls = nodes.map(({ http }) => http)
  const { putAll, callAll } = await prepare(first, nodes, urls)
  const client = createClient({ nodes: first.http, timeoutMs: PATIENT_MS })
  const heal = async (seconds: number): Promise<Times> => {
    await setTimeout(UP_MS)
    await callAll()
    execFileSync('nft', ['-f', '-'], { input: PARTITION })
    const called = client.object<Counter>('counter', 'waiting').add()
    await setTimeout(1_000 * seconds)
    execFileSync('nft', ['delete', 'table', 'ip', 'partition'])
    const healedAt = performance.now()
    const time = (work: Promise<unknown>): Promise<number> =>
      work.then(() => Math.round(performance.now() - healedAt))
    const [putMs, httpMs, clientMs] = await Promise.all([
      time(putAll()),
      time(callAll()),
      time(called)
    ])
    return { putMs, httpMs, clientMs }
  }
  const rows: Row[] = []
  for (const seconds of process.argv.slice(2).map(Number))
    rows.push({
      fault: `partition of ${seconds} s`,
      rounds: await Array.fromAsync({ length: ROUNDS }, () => heal(seconds))
    })
  client.close()
  return rows
})
