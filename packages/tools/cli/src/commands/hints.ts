// halley hints: shows the state of hinted handoff at a node. A hint is a copy that it holds for a
// replica that is down, and delivers when that replica is back.

import { type Command, columns, grouped, joinPresent, plural, type Terminal } from '@halley/cli-kit'
import { showDuration } from '@halley/model'
import type { HintsView } from 'halley'

export function addHints(program: Command, terminal: Terminal): void {
  program
    .command('hints')
    .description(
      'List pending hinted handoffs. These are copies that a node holds for unreachable nodes until they return.'
    )
    .withOneNode(terminal)
    .examples('halley hints', 'halley hints --json --node http://127.0.0.1:7070')
    .prints(terminal, '/v1/hints', show)
}

function show({ copies, homes, allowed, kept }: HintsView): string {
  const room = `room for ${grouped(allowed.copies)}, of which ${grouped(allowed.copiesOfOneHome)} for one node`
  if (copies === 0) return `no copies are kept for other nodes (${room})`
  const total = `${plural(copies, 'copy is', 'copies are')} kept for ${plural(homes, 'other node')} (${room})`
  const rows = kept.map((hints) => [
    hints.home,
    hints.up ? 'up' : 'down',
    `${grouped(hints.copies)}${hints.copies >= allowed.copiesOfOneHome ? ' (full)' : ''}`,
    showDuration(hints.oldestMs),
    showNextTry(hints)
  ])
  const rest = homes - kept.length
  return joinPresent([
    total,
    columns([['kept for', 'is', 'copies', 'oldest', 'next try'], ...rows]),
    rest > 0 && `  and ${grouped(rest)} more, with fewer copies each`,
    kept.some(({ up }) => !up) &&
      'Copies for a node that never returns go to other nodes; in a ring, after halley leave with its id'
  ])
}

function showNextTry({ up, sending, nextTryMs }: HintsView['kept'][number]): string {
  if (!up) return 'when it is back'
  return sending > 0 ? `${grouped(sending)} on their way` : `in ${showDuration(nextTryMs)}`
}
