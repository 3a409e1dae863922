// The networks in the archive of f6bb5149 (0.4.0), and what its expected.json says of them.
import type { TestContext } from 'node:test'
import type { RunStatus } from '@halley/client'
import type { Value } from '@halley/model'
import type { Received } from './nodes.ts'
import { openStored, type Stored } from './stored-network.ts'

interface Common {
  readonly groups: number
  readonly openAt: number
  readonly users: Record<
    string,
    { readonly email: string; readonly team: string; readonly rank: number }
  >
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

export type Network<Name extends keyof Expected = keyof Expected> = Stored<Expected[Name]>

const SENDERS = ['till', 'trip', 'catching', 'closing', 'afterwards']

export const openNetwork = <Name extends keyof Expected>(t: TestContext, name: Name) =>
  openStored<Expected[Name]>(t, 'f6bb5149', name, SENDERS)
