// Starts real nodes for the archive of be430ab1 (0.3.0): on the data folders of one of its
// clusters, or empty, for its backups.
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { RunStatus } from '@halley/client'
import { fromJson, type Value } from '@halley/model'
import { Processes, type Started } from '../../faults/force/processes.ts'
import { freePorts } from '../../support/program.ts'
import { type Placement, unpack, withShiftedClock } from './archive.ts'
import { connect, NODES, type Received, readJson, startShop, startStored } from './nodes.ts'

interface Expected {
  readonly values: Record<string, Value>
  readonly words: { readonly word: string; readonly count: number }
  readonly document: number
  readonly migration: number
  readonly networks: Record<Placement, ExpectedOfNetwork>
}

interface ExpectedOfNetwork {
  readonly groups: number
  readonly openAt: number
  readonly lots: Record<string, { readonly tags: ReadonlySet<string> }>
  readonly queries: readonly {
    readonly name: string
    readonly args: Value[]
    readonly value: Value
  }[]
  readonly likes: Value
  readonly runs: Record<string, { readonly status: RunStatus; readonly request?: Received }>
  readonly failedWebhook: Received
  readonly releases: readonly Value[]
  readonly receipts: readonly Receipt[]
  readonly connections: readonly string[]
}

interface Receipt {
  readonly path: string
  readonly args: readonly number[]
  readonly key: string
  readonly elapsed: string
  readonly value: number
  readonly revision: number
}

export type Cluster = Awaited<ReturnType<typeof openCluster>>

/**
 * Unpacks the archive, and starts nodes. Their clocks are shifted to a few minutes after the
 * archive's cluster ended.
 * @param nodes `stored` are the cluster's own three, and `empty` is a single new one
 */
export async function openCluster(t: TestContext, placement: Placement, nodes: 'stored' | 'empty') {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const folder = unpack(t, 'be430ab1')
  const { networks, ...common } = fromJson(readJson(folder, 'expected.json')) as unknown as Expected
  const expected = { ...common, ...networks[placement] }
  const { token } = readJson(folder, placement, 'client.json') as { token: string }
  const within = withShiftedClock(expected.openAt - Date.now())
  const { webhooks, received } = await startShop(t, folder, ['till', 'journey'])
  const pagePort = await freePorts(3)

  const flagsOf = (at: number) => [...webhooks, '--http-page', `127.0.0.1:${pagePort + at}`]
  const startOwn = (name: string, at: number) =>
    startStored(processes, join(folder, placement, name), flagsOf(at), within)
  const startEmpty = (): Promise<Started> => {
    const secret = ['--secret-file', join(folder, placement, 'node-1/secret')]
    const tokens = ['--tokens', join(folder, placement, 'node-1/tokens')]
    const flags = ['--n', '1', '--r', '1', '--w', '1', ...secret, ...tokens, ...flagsOf(0)]
    return processes.start('empty', [], flags, { within })
  }
  const started = await Promise.all(nodes === 'stored' ? NODES.map(startOwn) : [startEmpty()])
  /** Runs a command against the first node, and throws if it fails. */
  const halley = async (...words: string[]): Promise<void> => {
    const { code, out, err } = await processes.run(
      ...words,
      '--node',
      started[0]!.http,
      '--token',
      token
    )
    if (code !== 0) throw new Error(`halley ${words.join(' ')} ended with ${code}: ${out}${err}`)
  }
  return {
    ...connect(t, started, token),
    folder,
    expected,
    received,
    halley,
    page: `http://127.0.0.1:${pagePort}`
  }
}
