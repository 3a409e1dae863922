// The three forms of `halley repair`:
//
//   KEY                reads all replicas of the key (its homes), and sends each the versions that
//                      it lacks
//   --all              makes a node run anti-entropy now, comparing all its copies with those of
//                      the other replicas
//   --drop-set-aside   deletes the old copies that a node has set aside because no other replica
//                      confirms them
import { setTimeout } from 'node:timers/promises'
import {
  ask,
  type Command,
  firstNode,
  getJson,
  keyArgument,
  type NodeOptions,
  oneNode,
  plural,
  postJson,
  type Target,
  type Terminal
} from '@halley/cli-kit'
import type { HealthView } from 'halley'

interface RepairCommand extends NodeOptions {
  readonly all?: boolean
  readonly wait?: boolean
  readonly dropSetAside?: boolean
}

/** The interval at which progress is polled. */
const POLL_MS = 2_000

/**
 * The timeout of --drop-set-aside. A node may have set aside all its objects, and answers only when
 * the last one is dropped.
 */
const DROP_MS = 3_600_000

export function addRepair(program: Command, terminal: Terminal): void {
  const command = program
    .command('repair')
    .description('Repair the copies of one object, or of all objects on a node.')
    .argument('[key]', 'key of the object', keyArgument)
    .option('--all', 'compare every object on this node with its other replicas')
    .option('--wait', 'with --all: show progress until no object in the network is missing a copy')
    .option(
      '--drop-set-aside',
      'delete the objects that this node has set aside after a long absence'
    )
    .withNode()
    .examples('halley repair greeting', 'halley repair --all --wait')
    .action(async (key: string | undefined, options: RepairCommand) => {
      const { json, all, wait } = options
      if (options.dropSetAside) {
        if (key !== undefined || all || wait)
          command.error('error: --drop-set-aside takes no key, --all or --wait')
        return dropSetAside(options, terminal)
      }
      if ((key === undefined) === (all !== true)) command.error('error: give either a key or --all')
      if (wait && !all) command.error('error: --wait is for --all')
      const body = key === undefined ? { all: true } : { key }
      const target = all ? await oneNode(options, terminal) : options
      const reply = await postJson(target, '/v1/repair', body)
      if (json) terminal.out(JSON.stringify(reply))
      else terminal.out(key === undefined ? describeAll(reply) : describeKey(key, reply))
      if (wait) await untilRepaired(options, json === true, terminal)
    })
}

async function dropSetAside({ json, ...target }: NodeOptions, terminal: Terminal): Promise<void> {
  const request = { method: 'DELETE', path: '/v1/set-aside', extraMs: DROP_MS } as const
  const { body } = await ask<{ dropped: number }>(firstNode(target), request)
  terminal.out(json ? JSON.stringify(body) : `dropped ${plural(body.dropped, 'object')}`)
}

async function untilRepaired(target: Target, json: boolean, terminal: Terminal): Promise<void> {
  for (let lastLine = ''; ; await setTimeout(POLL_MS)) {
    const { copies, summary } = await getJson<HealthView>(target, '/v1/health')
    const line = json ? JSON.stringify(copies) : summary
    if (line !== lastLine) terminal.out(line)
    lastLine = line
    if (copies.unknown === 0 && copies.short.length === 0) return
  }
}

function describeAll({ exchanges }: Readonly<Record<string, unknown>>): string {
  return `${plural(Number(exchanges), 'exchange is', 'exchanges are')} due now; halley status shows the progress`
}

function describeKey(
  key: string,
  { homes, repaired, failed }: Readonly<Record<string, unknown>>
): string {
  const failures =
    Number(failed) > 0 ? `; ${String(failed)} did not answer, or did not store the copy` : ''
  const lacked =
    Number(repaired) === 0 ? 'none lacked anything' : `${String(repaired)} lacked something`
  return `${key}: of ${String(homes)} homes ${lacked}${failures}`
}
