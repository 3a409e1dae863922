// The public options and result of a call, which classes and rooms share.
import type { Value } from '@halley/model'
import type { GetOptions, GetResult } from '../options.ts'

export interface CallOptions extends Omit<GetOptions, 'payload' | 'pin' | 'ownCopy'> {
  /** The client is not trusted, so it may create instances only at a limited rate, counted by its `address`. Default: false. */
  readonly isVisitor?: boolean
  /**
   * With `idempotencyKey`: the key of an earlier call. This call [runs after it](../build/client.md#the-order-of-calls), or fails with
   * PRECONDITION_FAILED. Default: none.
   */
  readonly after?: string
  /** With `wait`: called when the method has run, and the wait for its later reply begins. Default: none. */
  readonly onWaiting?: () => void
}

export interface CallResult extends Pick<GetResult, 'revision' | 'usage' | 'coordinator'> {
  /** Null if the method returned nothing. */
  readonly value: Value
}
