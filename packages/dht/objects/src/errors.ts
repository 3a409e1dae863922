// Error codes that handlers see and clients do not. A `comet` call throws them or rejects its
// promise with them, and a forbidden action fails its event. Some are thrown by other packages; the
// table is here because the rules for handlers are here.

/** docs/reference/errors.md is generated from this table. */
export const CALL_ERRORS = {
  FOREIGN_KEY: {
    means:
      'the call names another key, and no operator has signed the code of the object; or the object is a rival',
    advice:
      'Have an operator sign the code (`halley sign`), and start the nodes with `--operator-key`. Or let the client ask both objects.'
  },
  FOREIGN_NODES: {
    means:
      'the call names nodes for another key; only copies of the calling object can be asked by node',
    advice: 'Leave the nodes out.'
  },
  OWN_KEY: {
    means:
      'a get or a put of the object’s own key without nodes, a put of something other than `this`, or a delete of its own key',
    advice:
      'The object itself is `this`: read it, change it, and delete it with `comet.deleteSelf()`.'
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
    means: 'the call names more nodes than may be asked at a time',
    advice: 'The message says how many may be named.'
  },
  CALLS_NESTED: {
    means:
      'a method or a query function that is being read reads further, too many handlers would wait for each other, or the handler answers for its own replica alone and may call nobody',
    advice: 'Let the client make the calls, or make them in a later event, such as a timer.'
  },
  WATCHING: {
    means: '`onGet` runs for a client that watches the object, and would put or delete something',
    advice: 'Leave it out if `caller.watching` is true.'
  },
  OPERATIONS_EXCEEDED: {
    means:
      'the object, or all objects of its owner, have used up their calls; details: used, allowed',
    advice:
      'Call less often: the budget fills again within ten minutes. An operator can raise `operations`.',
    retry: true
  },
  ACTIONS_EXCEEDED: {
    means: 'one event asked `comet` for too many actions and calls',
    advice: 'The message says how many are allowed. Spread them over several events.'
  },
  ARGUMENT_INVALID: {
    means: 'an argument of a call has the wrong type',
    advice:
      'The message names the argument. An object may have only the properties of its declared type.'
  },
  IMPURE: {
    means:
      '`onMerge`, or the module while it loads, asked for the time, randomness or something of the node, such as its id',
    advice:
      'Every replica must compute the same there. Ask in another handler, and keep the answer in `this`. In `onMerge`, set a timer with `at`.'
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
    advice: 'It may have arrived before. Ask the receiver, if that matters.'
  },
  FETCH_FAILED: {
    means:
      'for a workflow’s `fetch`: the last attempt got no response, or the body of the response broke off',
    advice:
      'The destination may still have acted. If you repeat the request, give both the same `Idempotency-Key`. `halley logs WORKFLOW/ID --ordered` shows the failed requests. If an SDK keeps this error as its `cause`, a failed run names both.'
  },
  WEBHOOK_FAILED: {
    means:
      'for `onAnswer`: the last attempt at a webhook got no response, or one whose status is not 2xx',
    advice: 'Look at `status` and `body`. Without a status, the destination may still have acted.'
  }
} as const

export type CallErrorCode = keyof typeof CALL_ERRORS
