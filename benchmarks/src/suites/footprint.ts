// Measures what an idle node uses, in a network of three and alone with many active objects, and
// how long it takes to start with these objects. The nodes are programs, `halley start`.

import { glob, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createNode } from 'halley'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, type Medians, mediansOf, showMedian, table } from '../figures.ts'
import { fill } from '../network/load.ts'
import { memoryOf, watch } from '../network/usage.ts'
import { ALONE, startNodes, temporaryFolder } from '../nodes.ts'
import { startHalley } from '../systems/halley-http.ts'
import { httpClient } from '../systems/program.ts'
import { HANDLERS } from './peers.ts'

const ROUNDS = { idle: 3, starts: 5 }
/** The time until V8 has optimised an idle node's code. */
const COMPILE_SECONDS = 60
/**
 * Longer than the time between two pings on a connection, which are the rarest regular messages.
 */
const WATCH_SECONDS = 40

export interface FootprintResult {
  readonly objects: number
  /** One node of a network of three. */
  readonly idle: Medians<'residentMb' | 'anonymousMb' | 'cpuMsPerSecond' | 'sentMbPerHour'>
  /** The difference between a node with the objects and one without. */
  readonly bytesPerObject: { readonly onDisk: number }
  readonly start: { readonly none: Started; readonly all: Started }
}

/**
 * Milliseconds from the start of the process until it says that it is up, and until it answers a
 * get.
 */
type Started = Medians<'upMs' | 'answersMs'>

export async function bench(input = '1000000', isShort = false): Promise<FootprintResult> {
  const objects = isShort ? 1_000 : Number(input)
  if (!Number.isInteger(objects) || objects < 1)
    throw new RangeError(`${input} is not a number of objects`)
  const shorter = isShort ? 0.05 : 1
  const idle = await watchIdle(shorter)
  await using folder = await temporaryFolder()
  const [none, all] = [join(folder.path, 'none'), join(folder.path, 'all')]
  await putObjects(none, 1)
  await putObjects(all, objects)
  const [without, withAll] = [await timeStarts(none), await timeStarts(all)]
  return {
    objects,
    idle,
    bytesPerObject: {
      onDisk: figure(((await sizeOf(all)) - (await sizeOf(none))) / objects)
    },
    start: { none: without, all: withAll }
  }
}

async function watchIdle(shorter: number): Promise<FootprintResult['idle']> {
  await using nodes = await startNodes(3)
  const { pids } = nodes
  await setTimeout(1_000 * COMPILE_SECONDS * shorter)
  const rounds = await Array.fromAsync({ length: ROUNDS.idle }, async () => {
    const used = await watch(pids, () => setTimeout(1_000 * WATCH_SECONDS * shorter))
    const nodeSeconds = used.seconds * pids.length
    return {
      ...memoryOf(pids),
      cpuMsPerSecond: (1_000 * used.cpuSeconds) / nodeSeconds,
      sentMbPerHour: (3_600 * used.sentBytes) / nodeSeconds / 1e6
    }
  })
  return mediansOf(rounds, 'residentMb', 'anonymousMb', 'cpuMsPerSecond', 'sentMbPerHour')
}

async function putObjects(data: string, objects: number): Promise<void> {
  process.stderr.write(`putting ${count(objects)} objects\n`)
  // All objects have one owner, whose budgets would make the puts wait.
  const tuning = { handlerPercent: 100, ownerCpuMs: 3_600_000 }
  const node = await createNode({ data, n: 1, r: 1, w: 1, tuning })
  const putActive = async (key: string, code: string) => void (await node.put(key, { code }))
  const greetings = { prefix: 'object', count: objects, valueBytes: 0, code: HANDLERS.greeting }
  await fill({ put: async () => {}, putActive }, greetings, 256)
  await node.stop()
}

async function timeStarts(data: string): Promise<Started> {
  const rounds = await Array.fromAsync({ length: ROUNDS.starts }, async () => {
    const begun = performance.now()
    await using node = await startHalley(data, [], ALONE)
    const upMs = performance.now() - begun
    using http = httpClient(node.http)
    await eventually(async () => {
      const { status } = await http.ask('GET', '/v1/objects/object-0')
      if (status !== 200) throw new Error(`HTTP ${status}`)
    })
    return { upMs, answersMs: performance.now() - begun }
  })
  return mediansOf(rounds, 'upMs', 'answersMs')
}

/** Disk blocks of the files in a folder: a database file may be sparse. */
async function sizeOf(folder: string): Promise<number> {
  let bytes = 0
  for await (const file of glob('**/*', { cwd: folder }))
    bytes += 512 * (await stat(join(folder, file))).blocks
  return bytes
}

export function show({ objects, idle, bytesPerObject, start }: FootprintResult): string {
  const times = (one: Started) =>
    `${showMedian(one, 'upMs')}; first answer after ${showMedian(one, 'answersMs')}`
  const takes = {
    'memory at rest, MB': showMedian(idle, 'residentMb'),
    '… without mapped files': showMedian(idle, 'anonymousMb'),
    'CPU at rest, ms a second': showMedian(idle, 'cpuMsPerSecond'),
    'sent at rest, MB an hour': showMedian(idle, 'sentMbPerHour'),
    'disk of one more object, bytes': bytesPerObject.onDisk,
    'start without objects, ms': times(start.none),
    'start with all objects, ms': times(start.all)
  }
  return [
    `The rows at rest are of one \`halley start\` in a network of three, in ${ROUNDS.idle} rounds of ${WATCH_SECONDS} s. [Unseen keys](../../docs/reference/performance.md#unseen-keys) has the CPU of nodes that share a process. The other rows are of a single node with ${count(objects)} active objects, which starts ${ROUNDS.starts} times.`,
    table(['', 'a node takes'], Object.entries(takes))
  ].join('\n\n')
}
