// The library's error class, `HalleyError`, with the library's own error codes and the conversion
// of other packages' errors.
import { type ClientResponse, CodedError, type Failure } from '@halley/model'

/**
 * Codes that the library adds to those of the packages below. docs/reference/errors.md is generated
 * from this table.
 */
export const LIBRARY_ERRORS = {
  FOLDER_UNUSABLE: {
    means: 'the data folder cannot be created'
  },
  ENOTCONN: {
    means: '`swarm.open` was given an id that is not in `swarm.peers`'
  },
  ECONNREFUSED: {
    means: 'a peer refuses a further socket',
    advice: 'Usually its swarm needs a listener for the event `socket`.'
  },
  ECONNRESET: {
    means: 'a socket of `topics.join` was cut, or its peer has left or closed it before the end',
    advice: 'Begin again on the next socket, which the swarm opens by itself.'
  },
  HANDOVER_INCOMPLETE: {
    means:
      'a node that was to leave permanently has stopped, but no other node has taken some of its copies or places in groups; details: left',
    advice:
      'Keep its data folder. Start it again, and let it leave while at least N other nodes are up and have room. A node gives up when nothing has moved for a minute.'
  },
  PLACEMENT_INVALID: {
    means:
      '`placement` is neither `xor` nor `ring`, or an option for rings is wrong or used without a ring. A visiting node also gets this error in a ring, or on a folder that holds objects'
  },
  PLACEMENT_MISMATCH: {
    means:
      'the data folder belongs to a member of a ring, or to a ring with another number of partitions',
    advice: 'Start the node with the placement that it had, or with another folder.'
  },
  NODE_EXPOSED: {
    means:
      'the node would serve other machines without tokens or users, or it has tokens, users, logins or a ring at a reachable address but no secret',
    advice:
      'Add the protection that the message names. If the node is meant to be open, add `--insecure`.'
  },
  NODE_LEFT: {
    means: 'the node of this data folder has left the ring',
    advice: 'Start it with `--rejoin`, or with an empty folder.'
  },
  CLUSTER_INVALID: {
    means:
      'the name of the cluster is empty, too long or not printable, or a secret is empty or not a string'
  },
  PROVIDER_INVALID: {
    means:
      'the keys, the issuer or the audience of the identity provider is missing, or the file is not a set of public keys',
    advice: '[Signing in](../build/client.md#signing-in) has examples.'
  },
  WEBHOOKS_INVALID: {
    means:
      'a destination of webhooks is incomplete or wrong, or one of its credentials cannot be read',
    advice: '[Destinations](../build/outbox.md#destinations) has an example.'
  },
  TUNING_INVALID: {
    means: 'an option in [`tuning`](tuning.md) is unknown or out of bounds'
  },
  OPERATOR_KEY_INVALID: {
    means: 'a key is not an operator key',
    advice: '`halley keygen FILE` makes one, and prints the public key.'
  },
  CLASS_UNKNOWN: {
    means: 'no class has this name, or it has no such version',
    advice: '`halley class list` names the classes.'
  },
  NOT_OWNER: {
    means:
      'only the [creator](../operate/trust.md#the-creator) may do this, and the request lacks its key or comes from another node; details: owner (the key), or creator (the node)',
    advice: 'Name the key with `--owner-key`, or use the creator’s node.'
  },
  RELEASE_UNKNOWN: {
    means: 'there is no earlier release, or the cluster has lost a file of a page',
    advice: '`halley rollback --list` shows the releases. `halley deploy` uploads what is missing.'
  },
  METHOD_UNKNOWN: {
    means: 'the class has no public method of this name',
    advice: '`halley class status NAME` lists its methods.'
  },
  ARGUMENTS_INVALID: {
    means: 'the arguments do not fit the parameters of the method, which did not run',
    advice: 'An object may have only the properties of its declared type.'
  },
  METHOD_THREW: {
    means:
      'a method threw an error without a `code`, and changed nothing; an error that has one keeps it',
    advice: '`halley logs CLASS/ID` shows where it was thrown.'
  },
  RUN_UNKNOWN: {
    means: 'the workflow has no run with this id: it was never started, or has expired',
    advice:
      'A run that a method starts appears a moment later, so the client waits for it for a second, or for ten seconds in `result()`.'
  },
  RUN_FORBIDDEN: {
    means: 'the workflow does not let this caller start, signal, follow or cancel the run',
    advice: 'Export a function [`allow`](../build/workflows.md#who-may-do-what) from the workflow.'
  },
  RUN_ENDED: {
    means: 'the run has completed or was cancelled, and takes no signals'
  },
  RUN_EXISTS: {
    means:
      'a run has called `run()` for a child that it had started before its restart, so the result would be that of the earlier arguments',
    advice:
      'Give the child a new id, such as `crypto.randomUUID()`. To wait for the earlier child, call `result()`.'
  },
  RUN_CANCELLED: {
    means:
      'the run was cancelled. Its steps throw this, except in cleanup, and its result rejects with it'
  },
  CLEANUP_ABANDONED: {
    means:
      'this is the `cleanupError` of a run that has ended before its cleanup was finished. The run may have been cancelled twice or by force. Or a step outside `comet.cleanup` was refused after the cancellation, a cleanup did not await work that then did not succeed, or a cleanup threw `RUN_CANCELLED`',
    advice: '`halley run show` lists the steps that the run has taken. Undo the rest by hand.'
  },
  REQUEST_UNANSWERED: {
    means:
      'a request of a cancelled run received no response, so it may have taken effect, even after the cleanup. This is its `cleanupError`',
    advice:
      'The status lists the request under `unanswered`. Ask its destination whether it took effect. An aborted request counts too, but not a `GET`, `HEAD` or `OPTIONS`.'
  },
  RUN_NOT_FAILED: {
    means: 'only a run that has failed can be resumed, or a cancelled one with a `cleanupError`'
  },
  WORKFLOW_THREW: {
    means:
      'a workflow threw an error without a `code`, so its run has failed; an error that has one keeps it',
    advice:
      'Deploy fixed code and [resume](../build/workflows.md#when-a-run-fails) the run, or cancel it.'
  },
  REPLAY_DIFFERS: {
    means:
      'the code does not begin the steps that the journal of the run has, or the run has begun under [other rules](../../CHANGELOG.md#moving-a-workflow); nothing was sent',
    advice:
      'Deploy code that repeats those steps and resume the run, or cancel it. The steps need the same order, arguments, URLs and bodies, but headers and unfinished sleeps may change.'
  },
  JOURNAL_FULL: {
    means: 'the journal of a run has reached its limit, so the run has failed',
    advice: 'Let a long loop call [`comet.restart`](../build/workflows.md#runs-without-end).'
  },
  SIGNALS_FULL: {
    means: 'too many signals are waiting for the run to receive them',
    advice: 'Send it again when the run has caught up.'
  },
  STEPS_PENDING: {
    means: 'a run waits for too many steps at once, or too many runs wait for one',
    advice: 'Start the steps in batches, and await each batch.'
  },
  CODE_TOO_LARGE: {
    means: 'the code of the object is larger than the limit; details: used, allowed (bytes)',
    advice: 'Import smaller packages, or keep data out of the code.'
  }
} as const

export class HalleyError extends CodedError {
  /** The name of the error's class. */
  override name = 'HalleyError'
}

/**
 * The response to a request that is in flight when the node stops. Other nodes, or the disk, may
 * have its change.
 */
export const STOPPED_MIDWAY: ClientResponse = {
  ok: false,
  failure: {
    code: 'STOPPING',
    message: 'this node is shutting down; the request may have taken effect',
    details: { outcome: 'unknown' }
  }
}

/** The response to a request that has had no effect. */
export const STOPPING: ClientResponse = {
  ok: false,
  failure: { code: 'STOPPING', message: 'this node is shutting down' }
}

export function invalidRequest(message: string): HalleyError {
  return new HalleyError('REQUEST_INVALID', message)
}

export function errorOf({ code, message, details }: Failure): HalleyError {
  return new HalleyError(code, message, details)
}

/**
 * The errors of the lower packages, by name. Importing their classes would load the network and
 * storage code wherever errors are handled.
 */
const OWN_ERROR_NAMES: ReadonlySet<string> = new Set(['ModelError', 'NetworkError', 'StorageError'])

/**
 * Converts one of our errors to a HalleyError. Anything else is a bug, and is returned unchanged.
 */
export function publicError(error: unknown): unknown {
  if (!(error instanceof CodedError) || !OWN_ERROR_NAMES.has(error.name)) return error
  return new HalleyError(error.code, error.message, error.details, error)
}

/** The result of `make`. What it throws becomes a HalleyError. */
export function checked<T>(make: () => T): T {
  try {
    return make()
  } catch (error) {
    throw publicError(error)
  }
}

export async function checkedAsync<T>(make: () => Promise<T>): Promise<T> {
  try {
    return await make()
  } catch (error) {
    throw publicError(error)
  }
}

/** The result of the request, or undefined if it fails with this code. */
export async function unlessFails<T>(code: string, request: T): Promise<Awaited<T> | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof CodedError && error.code === code) return undefined
    throw error
  }
}

/**
 * The result of a write with `ifAbsent` or `ifMatch`, or undefined if its condition did not hold.
 */
export function unlessUnmet<T>(write: Promise<T>): Promise<T | undefined> {
  return unlessFails('PRECONDITION_FAILED', write)
}
