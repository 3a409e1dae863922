// An instance of a class as its clients see it: an object whose methods are calls over the network.
// The library and the client share this file, so it runs in browsers, too.

/** The public methods of the class `T`. Each returns a promise, and can be watched. */
export type Remote<T> = {
  readonly [Name in keyof T as T[Name] extends Method
    ? Exclude<Name, Hidden>
    : never]: RemoteMethod<T[Name]>
}

/** The query functions of a class, from `typeof` that class: its public `static async` methods. */
export type RemoteQueries<Class> = {
  readonly [Name in keyof Class as Class[Name] extends (...args: never) => Promise<unknown>
    ? Exclude<Name, Hidden>
    : never]: RemoteMethod<Class[Name]>
}

/** A class whose query functions are not given. */
export type AnyQueries = Record<string, (...args: unknown[]) => Promise<unknown>>

/**
 * The methods of a class, sent as messages (`comet.send`). Their results go to the sender's
 * `onAnswer`.
 */
export type Receiver<T> = {
  readonly [Name in keyof Remote<T> & keyof T]: T[Name] extends (...args: infer Args) => unknown
    ? (...args: Args) => void
    : never
}

export type RemoteMethod<M> = M extends (...args: infer Args) => infer Result
  ? {
      (...args: Args): Promise<Received<Result>>
      /**
       * Yields the result at once, and then each different one. Results in between may be skipped,
       * but not the last. The method must not change the instance.
       */
      watch(...args: Args): AsyncGenerator<Watched<Received<Result>>, void, void>
    }
  : never

/**
 * One result of a watched method. That of a query function may be
 * [provisional](../build/indexes.md#changing-an-indexed-field).
 */
export type Watched<T> =
  | {
      /** What the method has returned. */
      readonly value: T
      /** A deploy is in progress, and the result may miss instances or their latest changes. */
      readonly isProvisional?: true
      /** Absent, because the method has succeeded. */
      readonly error?: undefined
    }
  /**
   * The method threw, or the instance cannot be reached. The watch continues. `value` is the last
   * result, unless the method has thrown after it read other instances.
   */
  | {
      /** The last result, if it still applies. */
      readonly value?: T
      /** A deploy is in progress, and the result may miss instances or their latest changes. */
      readonly isProvisional?: true
      /** What the method has thrown, or why the instance cannot be reached. */
      readonly error: Error & { readonly code: string }
    }

/** A class whose type is not given. */
export type AnyClass = Record<string, (...args: unknown[]) => unknown>

/**
 * A result as the client gets it: undefined becomes null. A method that returns nothing is still
 * typed as `void`.
 */
// biome-ignore lint/suspicious/noConfusingVoidType: it is what such a method declares
type Received<Result> = [Awaited<Result>] extends [void] ? void : OrNull<Awaited<Result>>

type OrNull<T> = T extends undefined ? null : T

// biome-ignore lint/suspicious/noExplicitAny: stands for any function
type Method = (...args: any[]) => unknown

/** The names that clients cannot call. */
type Hidden =
  | `_${string}`
  | `on${'Put' | 'Update' | 'Upgrade' | 'Get' | 'Delete' | 'Timer' | 'Merge' | 'Message' | 'Answer'}`
  | 'selectReplicas'
  | (typeof NOT_METHODS)[number]

/** JavaScript looks these up by itself, when it awaits or prints an object. */
const NOT_METHODS = ['then', 'toJSON', 'toString', 'valueOf'] as const

/** How a `Remote` reaches its instance. */
export interface Transport {
  call(method: string, args: readonly unknown[]): Promise<unknown>
  watch(method: string, args: readonly unknown[]): AsyncGenerator<Watched<unknown>, void, void>
}

/**
 * Each lookup of a method returns a new function. Under this key the function names its client and
 * method, so that React's hooks can recognise it.
 */
export const ORIGIN = Symbol.for('halley.origin')

export interface Origin {
  readonly client: object
  readonly names: readonly string[]
}

/**
 * Returns a proxy whose every property is a method that calls the instance through the transport.
 */
export function remote<T>({ call, watch }: Transport, origin?: Origin): Remote<T> {
  const get = (target: object, name: string | symbol): unknown => {
    if (typeof name !== 'string' || name in target || NOT_METHODS.some((one) => one === name))
      return Reflect.get(target, name)
    return Object.assign((...args: unknown[]) => call(name, args), {
      watch: (...args: unknown[]) => watch(name, args),
      [ORIGIN]: origin && { client: origin.client, names: [...origin.names, name] }
    })
  }
  return new Proxy({}, { get }) as Remote<T>
}
