// Starts real nodes on the data folders of one network in the archive of f6bb5149 (0.4.0).
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { proveOwner } from '@halley/classes'
import type { RunStatus } from '@halley/client'
import type { Value } from '@halley/model'
import { Processes } from '../force/processes.ts'
import { classCode } from '../support/class-code.ts'
import { eventually } from '../support/wait.ts'
import { unpack, withShiftedClock } from './archive.ts'
import { connect, NODES, type Received, readJson, startShop, startStored } from './nodes.ts'

interface Common {
  readonly groups: number
  readonly openAt: number
  readonly users: Record<string, { readonly email: string; readonly team: string; readonly rank: number }>
  readonly pages: {
    readonly args: readonly Value[]
    readonly first: { readonly ids: readonly string[]; readonly next: string }
    readonly second: readonly string[]
  }
  readonly timers: Record<string, number>
  readonly sends: Record<string, Received>
  readonly notes: Record<string, readonly string[]>
}

interface Expected {
  readonly private: Common & {
    readonly shapes: Record<string, Value>
    readonly runs: Record<string, { readonly status: RunStatus; readonly request?: Received }>
  }
  readonly open: Common & { readonly owner: string }
}

export type Network<Name extends keyof Expected = keyof Expected> = Awaited<
  ReturnType<typeof openNetwork<Name>>
>

const SENDERS = ['till', 'trip', 'catching', 'closing', 'afterwards']

/** Unpacks the archive, and starts the nodes a few minutes after they have ended, by their clocks. */
export async function openNetwork<Name extends keyof Expected>(t: TestContext, name: Name) {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const folder = unpack(t, 'f6bb5149')
  const expected = (readJson(folder, 'expected.json').networks as Expected)[name]
  const shiftMs = expected.openAt - Date.now()
  const { webhooks, received } = await startShop(t, folder, SENDERS)
  const nodes = await Promise.all(
    NODES.map((node) => startStored(processes, join(folder, name, node), webhooks, withShiftedClock(shiftMs)))
  )
  const connection = connect(t, nodes, readJson(folder, name, 'client.json').token)
  const text = (path: string) => readFileSync(join(folder, path), 'utf8')

  /** Deploys a bundle, at `open` with the key of the owner. */
  const deploy = (className: string, body: string) =>
    eventually(() => {
      const proof = name === 'open' && {
        'halley-owner': proveOwner(text('open/owner.pem'), Date.now() + shiftMs)
      }
      const headers = { 'content-type': 'text/javascript', ...proof }
      return connection.ask<{ owner?: string }>(`/v1/classes/${className}`, { method: 'PUT', headers, body })
    })
  /** Compiles edition 3 of a class with today's compiler, and deploys it. */
  const upgrade = async (className: string) =>
    deploy(className, await classCode(text(`sources/3/${className}.ts`)))
  /** What `show()` of an instance returns. */
  const show = <Shown>(className: string, id: string) =>
    connection.client.object<{ show(): Shown }>(className, id).show()
  /** The requests that the destination has received at this path. */
  const requestsTo = (wanted: unknown): Received[] =>
    received.filter(({ path }) => path === wanted).map(({ path, key, body }) => ({ path, key, body }))
  return { ...connection, folder, expected, text, deploy, upgrade, show, requestsTo }
}
