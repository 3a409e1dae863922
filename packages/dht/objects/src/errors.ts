// Error codes that handlers see and clients do not. A `comet` call throws them or rejects its
// promise with them, and a forbidden action fails its event. Some are thrown by other packages; the
// table is here because the rules for handlers are here.

/** docs/reference/errors.md is generated from this table. */
export const CALL_ERRORS = {
  FOREIGN_KEY: {
    means:
      'the handler has called another object, but no operator has signed its code. A [rival](glossary.md) gets this error for every call',
    advice:
      'Have an operator [sign the code](../operate/operating.md#operators-keys), or let the client ask both objects.'
  },
  FOREIGN_NODES: {
    means:
      'the call names nodes for another key; only copies of the calling object can be asked by node'
  },
  OWN_KEY: {
    means:
      'a handler has called its own key in a way that is not allowed. A get or a put must name nodes, a put can store only `this`, and a delete is never allowed',
    advice: 'Use `this` and `comet.deleteSelf()` instead.'
  },
  OWN_NODE: {
    means: 'the call names the node that runs the handler; the other nodes still answer',
    advice: 'Read this replica’s data from `local`.'
  },
  NODE_FOREIGN: {
    means: 'the call names a node that is not responsible for the object',
    advice: 'Name nodes that `comet.lookup()` returns.'
  },
  NODES_INVALID: {
    means: 'the call names more nodes than may be asked at a time'
  },
  CALLS_NESTED: {
    means:
      'calls are nested too deeply. At most 8 handlers may wait for each other. Code that another instance is reading cannot read further instances, and an `onGet` that answers only for its own replica can call nobody',
    advice: 'Make the calls from the client, or in a later event.'
  },
  WATCHING: {
    means: '`onGet` runs for a client that watches the object, and would put or delete something',
    advice: 'Leave it out if `caller.watching` is true.'
  },
  OPERATIONS_EXCEEDED: {
    means:
      'the object, or all objects of its [account](glossary.md), have used up their calls; details: used, allowed',
    advice: 'The budget refills within ten minutes. An operator can raise `operations`.',
    retry: true
  },
  ACTIONS_EXCEEDED: {
    means: 'one event asked `comet` for too many actions and calls'
  },
  ARGUMENT_INVALID: {
    means: 'an argument of a call has the wrong type'
  },
  IMPURE: {
    means:
      '`onMerge`, or the module while it loads, asked for the time, randomness or information about the node, such as its id',
    advice:
      'Every replica must compute the same there. Ask in another handler, and keep the answer in `this`.'
  },
  SELECTION_INVALID: {
    means:
      '`selectReplicas` returned something other than neighbors that it was given, or changed more than `local`; nothing changes',
    advice: 'Return an array of them, each as it was given or by its id.'
  },
  SENDER_REFUSED: {
    means: 'for `onAnswer`: the receiver takes no messages, or not this one from this sender',
    advice:
      'Name the method and the sender’s class in `static senders`, or give the object an `onMessage`.'
  },
  SEND_CANCELLED: {
    means: 'for `onAnswer`: an operator has cancelled the message or webhook',
    advice: 'It may have arrived before.'
  },
  FETCH_FAILED: {
    means:
      'for a workflow’s `fetch`: the last attempt got no response, or the body of the response broke off',
    advice:
      'The destination may still have acted, so repeat the request only with the same `Idempotency-Key`. `halley logs WORKFLOW/ID --ordered` shows the failed requests.'
  },
  WEBHOOK_FAILED: {
    means:
      'for `onAnswer`: the last attempt at a webhook got no response, or one whose status is not 2xx',
    advice: 'Without a `status`, the destination may still have acted.'
  }
} as const

export type CallErrorCode = keyof typeof CALL_ERRORS
