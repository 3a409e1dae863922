// Formats the messages of Raft groups as text, for the trace of a simulated run.
//
//   g0 t3 append after 17/2 [3 3:{n0 n1 n2}] commit 17
//       In group 0 and term 3: two entries after index 17 of term 2.
import { decodePacket, type GroupMessage, nodeOf } from '@halley/order'

export function showGroupMessages(body: Uint8Array): string {
  const shown = decodePacket(body)?.messages.map(
    (message) =>
      `g${message.group}${message.epoch === 0 ? '' : `.${message.epoch}`} ${showGroupMessage(message)}`
  )
  return shown?.join('; ') ?? 'malformed messages'
}

type RaftMessage = (GroupMessage & { readonly type: 'raft' })['rpc']
type Checkpoint = (RaftMessage & { readonly type: 'snapshot' })['checkpoint']

function showGroupMessage(message: GroupMessage): string {
  switch (message.type) {
    case 'raft':
      return `t${message.rpc.term} ${message.rpc.type}${showRaft(message.rpc)}`
    case 'vacant':
    case 'joined':
    case 'dismiss':
      return `${message.type} ${showMember(message.member)}`
    case 'find':
      return message.stray === undefined
        ? 'find'
        : `find as stray ${showMember(message.stray.member)}`
    case 'found': {
      if (message.status === undefined) return 'found nothing'
      const { member, term, last, members, leader = 'nobody', leading } = message.status
      const who = member === undefined ? 'remains' : showMember(member)
      const states = leading === undefined ? '' : ` (${leading.states.join(' ')})`
      return `t${term} found ${who} at ${showPosition(last)} ${showMembers(members)} led by ${leader}${states}`
    }
    case 'ask': {
      const { query } = message
      const what =
        query.kind === 'request' ? `${query.request.op} ${query.caller.attempt?.id}` : query.kind
      return `ask ${message.origin}#${message.id} ${what}`
    }
    case 'answer':
      return `answer ${message.origin}#${message.id} ${message.result.kind}`
    default:
      return message.type
  }
}

function showRaft(rpc: RaftMessage): string {
  switch (rpc.type) {
    case 'vote':
      return ` ${rpc.ballot} with ${showPosition(rpc.last)}`
    case 'voted':
      return ` ${rpc.ballot} ${rpc.isGranted ? 'yes' : 'no'}`
    case 'append': {
      const entries = rpc.entries.map(({ term, members }) =>
        members === undefined ? term : `${term}:${showMembers(members)}`
      )
      return ` after ${showPosition(rpc.previous)} [${entries.join(' ')}] commit ${rpc.commit}`
    }
    case 'appended':
      return ` ${rpc.index}`
    case 'mismatch':
      return ` at ${rpc.previous}, try ${rpc.hint}`
    case 'snapshot':
      return ` of ${showPosition(rpc.checkpoint)}, ${rpc.pairs.length} keys${rpc.isLast ? ', last' : ''}`
    case 'installed':
      return ` ${rpc.index} up to ${encodeURIComponent(rpc.upTo.slice(0, 12))}`
    case 'campaign':
    case 'unquiesce':
      return ''
  }
}

function showPosition({ index, term }: Pick<Checkpoint, 'index' | 'term'>): string {
  return `${index}/${term}`
}

function showMembers({ voters, outgoing, isForming }: Checkpoint['members']): string {
  const sets = [...(outgoing === undefined ? [] : [outgoing]), voters]
  return `{${sets.map((members) => members.map(showMember).join(' ')).join(' → ')}${isForming ? ', forming' : ''}}`
}

function showMember(member: string): string {
  return `${nodeOf(member)}.${member.slice(0, 2)}`
}
