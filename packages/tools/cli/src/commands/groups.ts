// halley groups: shows the Raft groups that hold the ordered (linearizable) objects, with their
// leaders and members.

import {
  type Command,
  columns,
  grouped,
  joinPresent,
  printableLine,
  shortId,
  type Terminal
} from '@halley/cli-kit'
import type { GroupMember, GroupView } from 'halley'

export function addGroups(program: Command, terminal: Terminal): void {
  program
    .command('groups')
    .description('List the Raft groups that store ordered objects, with their leaders and members.')
    .withNode()
    .examples('halley groups')
    .prints(terminal, '/v1/groups', show)
}

function show({ groups }: { readonly groups: readonly GroupView[] }): string {
  if (groups.length === 0)
    return 'there are no groups yet; the first request for an ordered object creates them'
  const table = columns([
    ['group', 'state', 'revision', 'leader', 'members'],
    ...groups.map(({ group, state, revision, leader, members, outgoing }) => [
      String(group),
      state === 'lost' ? 'no majority' : state,
      grouped(revision),
      leader === undefined ? 'none' : shortId(leader),
      `${showMembers(members)}${outgoing === undefined ? '' : `; changing from ${showMembers(outgoing)}`}`
    ])
  ])
  return joinPresent([table, showWaiting(groups)])
}

/** Undefined if no message or webhook waits. */
function showWaiting(groups: readonly GroupView[]): string | undefined {
  const backlogs = groups
    .flatMap(({ outbox }) => outbox ?? [])
    .sort((a, b) => b.oldestMs - a.oldestMs)
  const [first] = backlogs
  if (first === undefined) return undefined
  const sends = backlogs.reduce((sum, backlog) => sum + backlog.sends, 0)
  const age = `${grouped(Math.round(first.oldestMs / 1_000))} s`
  return `messages and webhooks that wait: ${grouped(sends)}; the oldest is from ${printableLine(first.oldest)}, ${age} ago`
}

export function showMembers(members: readonly GroupMember[]): string {
  const shown = members.map(({ node, state }) =>
    state === 'current' ? shortId(node) : `${shortId(node)} (${state})`
  )
  return shown.join(', ') || 'unknown'
}
