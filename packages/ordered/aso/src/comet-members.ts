// The names that `comet` has in any kind of code, for the linter. A test compares them with the
// sandbox's.

export const COMET_MEMBERS: ReadonlySet<string> = new Set([
  ...[
    'getSystemTime',
    'systemTime',
    'getNodeID',
    'getNodeIP',
    'coordinates',
    'getASOKey',
    'id',
    'caller'
  ],
  ...['rows', 'cached', 'dropCached', 'remaining', 'log', 'hash', 'verify'],
  ...['deleteSelf', 'setTimer', 'clearTimer', 'send', 'webhook', 'workflow', 'object', 'queries'],
  ...['get', 'put', 'delete', 'lookup', 'reply', 'replyAll', 'isWaiting', 'answer'],
  ...['sleep', 'receive', 'progress', 'restart', 'cleanup', 'signal', 'runId']
])

/** The functions that Comet's paper calls by other names. */
export const RENAMED_MEMBERS: ReadonlyMap<string, string> = new Map([
  ['getIP', 'getNodeIP'],
  ['getID', 'getNodeID'],
  ['getKey', 'getASOKey']
])
