// Formats the messages of Raft groups ("notes") as text, for the trace of a simulated run.
//
//   g0 t3 append after 17/2 [3 3:{n0 n1 n2}] commit 17        group 0, term 3: two entries after index 17 of term 2
import { decodePacket, type Note, nodeOf } from '@halley/order'

export function showNotes(body: Uint8Array): string {
  const shown = decodePacket(body)?.notes.map(
    (note) => `g${note.group}${note.era === 0 ? '' : `.${note.era}`} ${showNote(note)}`
  )
  return shown?.join('; ') ?? 'malformed notes'
}

type RaftMessage = (Note & { readonly type: 'raft' })['message']
type Checkpoint = (RaftMessage & { readonly type: 'snapshot' })['checkpoint']

function showNote(note: Note): string {
  switch (note.type) {
    case 'raft':
      return `t${note.message.term} ${note.message.type}${showRaft(note.message)}`
    case 'vacant':
    case 'seated':
    case 'dismiss':
      return `${note.type} ${showSeat(note.seat)}`
    case 'find':
      return note.stray === undefined ? 'find' : `find as stray ${showSeat(note.stray.seat)}`
    case 'found': {
      if (note.standing === undefined) return 'found nothing'
      const { seat, term, last, members, leader = 'nobody', leading } = note.standing
      const who = seat === undefined ? 'remains' : showSeat(seat)
      const states = leading === undefined ? '' : ` (${leading.states.join(' ')})`
      return `t${term} found ${who} at ${showPosition(last)} ${showMembers(members)} led by ${leader}${states}`
    }
    case 'ask': {
      const { query } = note
      const what = query.kind === 'request' ? `${query.request.op} ${query.caller.attempt?.id}` : query.kind
      return `ask ${note.origin}#${note.id} ${what}`
    }
    case 'answer':
      return `answer ${note.origin}#${note.id} ${note.result.kind}`
    default:
      return note.type
  }
}

function showRaft(message: RaftMessage): string {
  switch (message.type) {
    case 'vote':
      return ` ${message.ballot} with ${showPosition(message.last)}`
    case 'voted':
      return ` ${message.ballot} ${message.isGranted ? 'yes' : 'no'}`
    case 'append': {
      const entries = message.entries.map(({ term, members }) =>
        members === undefined ? term : `${term}:${showMembers(members)}`
      )
      return ` after ${showPosition(message.previous)} [${entries.join(' ')}] commit ${message.commit}`
    }
    case 'appended':
      return ` ${message.index}`
    case 'mismatch':
      return ` at ${message.previous}, try ${message.hint}`
    case 'snapshot':
      return ` of ${showPosition(message.checkpoint)}, ${message.pairs.length} keys${message.isLast ? ', last' : ''}`
    case 'installed':
      return ` ${message.index} up to ${encodeURIComponent(message.upTo.slice(0, 12))}`
    case 'campaign':
    case 'rouse':
      return ''
  }
}

function showPosition({ index, term }: Pick<Checkpoint, 'index' | 'term'>): string {
  return `${index}/${term}`
}

function showMembers({ voters, outgoing, isForming }: Checkpoint['members']): string {
  const sets = [...(outgoing === undefined ? [] : [outgoing]), voters]
  return `{${sets.map((seats) => seats.map(showSeat).join(' ')).join(' → ')}${isForming ? ', forming' : ''}}`
}

function showSeat(seat: string): string {
  return `${nodeOf(seat)}.${seat.slice(0, 2)}`
}
