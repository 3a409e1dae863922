// The methods with which a node of the test network lists, exports, imports and repairs
// always-writable objects, as a real one does.

import { defined } from '@halley/basics'
import { compareKeys, parseKey } from '@halley/model'
import type { Simulation } from '@halley/simulator'
import type { HalleyNode, KeysOptions, KeysPage } from 'halley'
import type { Client, Logs, NodeClasses } from 'halley/internal'
import {
  checked,
  checkedAsync,
  checkKeysOptions,
  exportOne,
  exportPage,
  importAlwaysWritable,
  listed,
  pageQuery,
  setAsideOf
} from 'halley/simulated'
import type { SimulatedNode } from './classes.ts'

type StoredMethods = Pick<
  HalleyNode,
  'logs' | 'keys' | 'lookup' | 'repair' | 'export' | 'exportOne' | 'import' | 'setAside'
>

export type Report<Type> = Extract<ReturnType<Simulation['question']>['report'], { type: Type }>

interface Parts extends SimulatedNode {
  readonly client: Client
  readonly classes: NodeClasses
  readonly logs: Logs
  /** Asks the node's cores as an operator. */
  readonly report: (question: Parameters<Simulation['question']>[1]) => Promise<unknown>
}

export function storedMethods(parts: Parts): StoredMethods {
  const { id, simulation, time, client, classes, logs, report } = parts
  const collect: Parameters<typeof exportOne>[1] = async (wanted) =>
    ((await report({ type: 'operator.collect', wanted })) as Report<'operator.collected'>).page
  const isHome = (node: string): boolean =>
    node !== id && simulation.reaches(id, node) && simulation.machine(node).role === 'home'
  return {
    logs: (key, after) => checked(() => logs.read(parseKey(key), after)),
    keys: (options = {}) => checkedAsync(async () => keysAt(parts, options)),
    lookup: (key) => checkedAsync(async () => [...simulation.lookup(id, parseKey(key))]),
    repair: (key) =>
      checkedAsync(async () => {
        const only = defined({ key: key === undefined ? undefined : parseKey(key) })
        return ((await report({ type: 'operator.repair', ...only })) as Report<'operator.repaired'>)
          .report
      }),
    export: (next) =>
      checkedAsync(async () => {
        const query = pageQuery(next, simulation.nodes.filter(isHome))
        return exportPage(await collect(query), next, simulation.clock(id), query.nodes.length)
      }),
    exportOne: (key) => checkedAsync(() => exportOne(client, collect, key, simulation.clock(id))),
    setAside: setAsideOf(asideRecords(parts), () => simulation.clock(id)),
    import: (...entry) => time.during(importAlwaysWritable(client, classes.arrivals, ...entry))
  }
}

function asideRecords({ id, simulation }: SimulatedNode): Parameters<typeof setAsideOf>[0] {
  const records = () => simulation.machine(id).disk.aside
  return {
    keys: (after, limit) =>
      [...records().keys()]
        .filter((key) => compareKeys(key, after) > 0)
        .sort(compareKeys)
        .slice(0, limit),
    read: (key) => records().get(key),
    async remove(keys) {
      for (const key of keys) records().delete(key)
    }
  }
}

function keysAt({ id, simulation }: SimulatedNode, options: KeysOptions): KeysPage {
  const { prefix, after, limit } = checkKeysOptions(options)
  const found = simulation
    .keys(id)
    .filter((key) => key.startsWith(prefix) && (after === '' || compareKeys(key, after) > 0))
    .sort(compareKeys)
    .flatMap((key) => listed(key, simulation.copy(id, key).record, simulation.clock(id)) ?? [])
  const keys = found.slice(0, limit)
  return {
    keys,
    unread: [],
    ...defined({ next: found.length > limit ? keys.at(-1)?.key : undefined })
  }
}
