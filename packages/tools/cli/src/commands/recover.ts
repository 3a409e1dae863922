// halley recover: lets a cluster continue without nodes that are permanently lost. It may do three
// things, each with its field in the node's answer:
//
//   groups         revives the Raft groups that have lost their majority
//   founded        creates the groups, if there are none and no node may create them automatically
//   missingHomes   stops waiting for lost replicas (homes) of always-writable objects, which frees
//                  the keys that only they held
//
// It can lose acknowledged writes, so it first prints its plan.

import {
  CliError,
  type Command,
  columns,
  grouped,
  joinPresent,
  type NodeOptions,
  plural,
  postJson,
  shortId,
  type Target,
  type Terminal
} from '@halley/cli-kit'
import { confirm } from '@halley/exports'
import type { Recovery } from 'halley'
import { showMembers } from './groups.ts'

interface RecoverCommand extends NodeOptions {
  readonly dryRun?: boolean
  readonly yes?: boolean
}

export function addRecover(program: Command, terminal: Terminal): void {
  const command = program
    .command('recover')
    .description(
      'Recover from the permanent loss of nodes, at the risk of losing writes. This restarts the Raft groups that have lost their majority, and frees the keys that have lost all their copies.'
    )
    .option('--dry-run', 'show what would be done, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    // The node that has shown the plan has to carry it out.
    .withOneNode(terminal)
    .examples('halley recover --dry-run', 'halley recover')
    .action(async (options: RecoverCommand) => {
      const { json, dryRun, yes } = options
      const plan = await recover(options, true)
      const isNeeded = changesAnything(plan)
      if (!json)
        terminal.out(isNeeded ? [...showPlan(plan), ...showMissing(plan)].join('\n') : NOT_NEEDED)
      if (dryRun || !isNeeded)
        return json ? terminal.out(JSON.stringify({ ...plan, changed: false })) : undefined
      if (!yes) {
        await confirm(command, options, terminal)
        // The user may have taken a while, and has agreed only to the losses that were shown.
        if (lossesOf(await recover(options, true)) !== lossesOf(plan))
          throw new CliError(
            'INTERRUPTED',
            'the groups have changed meanwhile, so nothing was done; run the command again'
          )
      }
      const done = await recover(options, false)
      const changed = changesAnything(done)
      terminal.out(json ? JSON.stringify({ ...done, changed }) : showDone(done))
    })
}

const NOT_NEEDED = 'all groups have a majority; there is nothing to recover'

function recover(target: Target, dryRun: boolean): Promise<Recovery> {
  return postJson(target, '/v1/recover', { dryRun })
}

function changesAnything({ founded, groups, missingHomes }: Recovery): boolean {
  return founded || groups.length > 0 || missingHomes !== undefined
}

/** What the plan would give up, as a text by which two plans are compared. */
function lossesOf({ founded, groups, missingHomes }: Recovery): string {
  return JSON.stringify([
    founded,
    missingHomes,
    groups.map(({ group, revision }) => [group, revision])
  ])
}

function showMissing({ missingHomes }: Recovery): string[] {
  if (missingHomes === undefined) return []
  return [
    `This node waits for ${plural(missingHomes, 'home')} of always-writable objects. Keys that only they held would be free for anybody.`
  ]
}

function showPlan({ founded, groups }: Recovery): string[] {
  if (founded)
    return [
      'No node that answers knows of any groups for ordered objects, so this node would create them, empty.',
      'If nodes that are down or cut off have ordered objects, bring those nodes back instead: two sets of groups are never merged.'
    ]
  if (groups.length === 0) return []
  const empty = groups.filter(({ survivor }) => survivor === undefined).length
  return [
    `${plural(groups.length, 'group has', 'groups have')} no majority:`,
    columns([
      ['group', 'would continue', 'members'],
      ...groups.map(({ group, survivor, revision, members }) => [
        String(group),
        survivor === undefined
          ? 'empty'
          : `from revision ${grouped(revision)} at ${shortId(survivor)}`,
        showMembers(members)
      ])
    ]),
    'Acknowledged writes that only the missing members had would be lost.',
    ...(empty === 0
      ? []
      : [`${plural(empty, 'group has', 'groups have')} no survivor, and would lose all objects.`]),
    'If the missing nodes are only down or cut off, bring them back instead. After a recovery they must stay off: together they could serve the old state.'
  ]
}

function showDone({ founded, groups, missingHomes }: Recovery): string {
  const lines = [
    founded && 'created the groups; ordered objects are available',
    groups.length > 0 && `recovered ${plural(groups.length, 'group')}; all groups have a leader`,
    missingHomes !== undefined && `gave up ${plural(missingHomes, 'missing home')}`
  ]
  return joinPresent(lines) || NOT_NEEDED
}
