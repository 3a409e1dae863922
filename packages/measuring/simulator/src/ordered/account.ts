// The code of the simulated bank's accounts (bank.ts). A transfer sends a message to the other
// account, and a webhook. Both carry an `item`, a text that is unique to this run of the handler.
// So the sends of a run that was discarded can be told from those of its retry.
import { encodeValue, type Send, type Value } from '@halley/model'
import type { Handlers, Properties } from '../world/programs.ts'

export const OPENING_BALANCE = 1_000
export const DESTINATION = 'auditor'

/** A deposit of this amount is refused, and then refunded. */
export const REFUSED_AMOUNT = 7

export type Transfer = { readonly to: string; readonly amount: number; readonly item: string }

export type Account = {
  readonly balance: number
  readonly sent: readonly Transfer[]
  /** The items of the deposits. */
  readonly received: readonly string[]
  /**
   * For each run of onAnswer: the kind, the item, and the error code or what the receiver returned.
   */
  readonly answers: readonly (readonly [kind: string, item: string, result: Value])[]
}

export const ACCOUNT: Handlers = {
  onPut: () => ({ state: { balance: OPENING_BALANCE, sent: [], received: [], answers: [] } }),
  onGet: ({ state }) => ({ reply: state }),
  onUpdate: ({ state, incoming, seed }) => {
    const { balance, sent } = state as Account
    const transfers = (incoming.transfers as Transfer[]).map((one) => ({
      ...one,
      item: `${one.item}/${seed().slice(0, 6)}`
    }))
    const total = transfers.reduce((sum, { amount }) => sum + amount, 0)
    return {
      decision: 'keep',
      state: { ...state, balance: balance - total, sent: [...sent, ...transfers] },
      sends: transfers.flatMap(sendsOf)
    }
  },
  onMessage: ({ state, incoming }) => {
    const { balance, received } = state as Account
    const [{ amount, item }] = incoming.args as [Transfer]
    if (amount === REFUSED_AMOUNT) return { fails: 'REFUSED' }
    return {
      state: { ...state, balance: balance + amount, received: [...received, item] },
      reply: item
    }
  },
  onAnswer: ({ state, incoming: { kind, context, value, body, error } }) => {
    const { balance, answers } = state as Account
    const { amount, item } = context as Transfer
    const refund = kind === 'message' && error !== undefined ? amount : 0
    const result = (error as Properties | undefined)?.code ?? value ?? body ?? null
    return {
      state: {
        ...state,
        balance: balance + refund,
        answers: [...answers, [kind as string, item, result]]
      }
    }
  }
}

function sendsOf(transfer: Transfer): Send[] {
  const context = encodeValue(transfer)
  return [
    {
      kind: 'message',
      to: transfer.to,
      method: 'deposit',
      content: encodeValue([transfer]),
      context
    },
    {
      kind: 'webhook',
      to: DESTINATION,
      method: 'POST',
      content: encodeValue({ path: transfer.item }),
      context
    }
  ]
}
