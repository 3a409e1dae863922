// Entries that were encoded or read keep their bytes, and decode their changes on demand. Tests
// compare and vary them as plain objects.
import type { GroupMessage } from '../src/group-messages.ts'
import type { RaftMessage } from '../src/raft/messages.ts'

export function plainRpc(rpc: RaftMessage): RaftMessage {
  if (rpc.type !== 'append') return rpc
  const entries = rpc.entries.map(({ term, changes, members }) => ({
    term,
    changes,
    ...(members && { members })
  }))
  return { ...rpc, entries }
}

export function plainMessage(message: GroupMessage): GroupMessage {
  return message.type === 'raft' ? { ...message, rpc: plainRpc(message.rpc) } : message
}
