// halley ring: for a cluster with ring placement (docs/operate/layout.md), lists the members, which
// of them are up as the queried node sees them, and the fraction of the keys that each holds.

import { type Command, columns, grouped, joinPresent, type Terminal } from '@halley/cli-kit'
import type { MemberView, RingView } from 'halley'

export function addRing(program: Command, terminal: Terminal): void {
  program
    .command('ring')
    .description(
      'List the members of the ring. For each, this shows whether the node can reach it, and its weight, zone and share of the keys.'
    )
    .withNode()
    .examples('halley ring', 'halley ring --json --node http://127.0.0.1:7070')
    .prints(terminal, '/v1/ring', show)
}

function show({ partitions, copies, digest, leaving, copiesLeft, members }: RingView): string {
  const homes = members.reduce((sum, member) => sum + member.homes, 0)
  const head = ['member', 'is', 'weight', 'zone', 'holds', 'share', 'first', 'version', '']
  const rows = members.map((member) => [
    member.id,
    statusOf(member),
    String(member.weight),
    member.zone ?? '',
    grouped(member.homes),
    homes === 0 ? '' : `${((100 * member.homes) / homes).toFixed(1)} %`,
    grouped(member.first),
    member.version ?? '',
    member.self ? '(this node)' : ''
  ])
  const remaining = copiesLeft === undefined ? '' : `, ${grouped(copiesLeft)} copies remain`
  return joinPresent([
    `${grouped(partitions)} partitions, ${copies} copies each; ${membersOf(members)}`,
    columns([head, ...rows]),
    `  holds: partitions that it has a copy of; first: those for which it is asked first; digest ${digest}, equal at nodes that agree`,
    leaving !== undefined && `  this node is leaving: ${leaving}${remaining}`
  ])
}

function membersOf(members: readonly MemberView[]): string {
  const count = (is: string): number => members.filter((member) => statusOf(member) === is).length
  const [up, down, left] = [count('up'), count('down'), count('left')]
  const gone = left === 0 ? '' : `, ${grouped(left)} left`
  return `members: ${grouped(up)} up, ${grouped(down)} down${gone}`
}

function statusOf({ status, up }: MemberView): string {
  if (status === 'left') return 'left'
  return up ? 'up' : 'down'
}
