// What a class imports from 'halley-dht/object' to declare indexes and to query them, with the
// types that follow from its fields (docs/build/indexes.md). A bundle gets the functions of
// guest/queries.js instead.

export interface IndexDeclaration {
  /**
   * The fields by which the entries are sorted. Use a dot for a nested field, as in `address.city`.
   * One field may be an array or a Set, which gives an entry for each item.
   */
  readonly key: readonly [string, ...string[]]
  /**
   * Restricts the index to instances in which this field is truthy, or in which all these fields
   * have these values.
   */
  readonly where?: string | Readonly<Record<string, null | boolean | number | string>>
  /** Additional fields that a query returns. */
  readonly with?: readonly string[]
  /**
   * A call fails with `UNIQUE_TAKEN` if it would give its instance a key that another has. Keys
   * with a null are exempt.
   *
   * During a rollout, it applies to all instances if either version declares it. A timer, a
   * migration or `onAnswer` that takes a used key fails as if it had thrown, and is repeated.
   */
  readonly unique?: boolean
}

/**
 * Declares the indexes of a class: `static indexes = indexes({ best: { key: ['score'] } })`. The
 * bundler reads them from the source.
 */
export function indexes<const Declared extends Record<string, IndexDeclaration>>(
  declared: Declared
): Declared {
  return declared
}

/**
 * Reads one page of an index. Call it from a query function of the class: `await query(Player,
 * 'best', { reverse: true, limit: 10 })`.
 */
export async function query<Class extends IndexedClass, Name extends IndexName<Class>>(
  _class: Class,
  _index: Name,
  _query?: Query<Class, Name>
): Promise<QueryPage<Essence<Class>, Name>> {
  throw new TypeError(`query() ${ONLY_IN_SANDBOX}`)
}

/** Counts the entries of an index that match the conditions. */
export async function count<Class extends IndexedClass, Name extends IndexName<Class>>(
  _class: Class,
  _index: Name,
  _range?: Pick<Query<Class, Name>, 'where' | 'filter'>
): Promise<number> {
  throw new TypeError(`count() ${ONLY_IN_SANDBOX}`)
}

const ONLY_IN_SANDBOX = 'works only in the sandbox; run the class with halley-dht/testing'

interface IndexedClass {
  readonly prototype: unknown
  readonly indexes: Readonly<Record<string, IndexDeclaration>>
}

/**
 * Reduces a class to its instance type and indexes. With the whole class in a result, the inferred
 * type of a query function would refer to itself.
 */
type Essence<Class extends IndexedClass> = Class extends {
  prototype: infer State
  indexes: infer All extends Class['indexes']
}
  ? { readonly prototype: State; readonly indexes: All }
  : never

type IndexName<Class extends IndexedClass> = keyof Class['indexes'] & string

export interface Query<Class extends IndexedClass, Name extends IndexName<Class>> {
  /**
   * Values or lists of values for the first fields of the key, and bounds for the next one:
   * `{ seller: 'ann', endsAt: { gte: now } }`.
   */
  readonly where?: Where<Class['prototype'], Class['indexes'][Name]['key']> | undefined
  /**
   * Conditions for any fields of `key` and `with`, which are applied before `limit`:
   * `{ status: { not: 'closed' } }`.
   */
  readonly filter?: Filter<Class['prototype'], Class['indexes'][Name]> | undefined
  /** If true, the results are in descending key order. */
  readonly reverse?: boolean | undefined
  /** The size of a page, at most 1,000. Default: 100. */
  readonly limit?: number | undefined
  /**
   * To continue a query, pass the `next` of the previous page.
   *
   * A plain cursor shows the key and id of the last item, and also fits another query whose index
   * has the same key. The cursor of a filtered query or a live list needs the same index, direction
   * and `where` values.
   */
  readonly after?: string | undefined
}

export interface QueryPage<Class extends IndexedClass, Name extends IndexName<Class>> {
  /** The matching entries, each with the id of its instance. */
  readonly items: {
    /** The id of the instance. */
    readonly id: string
    /**
     * The fields of `key` and `with`. A list in the key is represented by the entry's item, and a
     * missing field by null.
     */
    readonly fields: Fields<Class['prototype'], Class['indexes'][Name]>
  }[]
  /** The cursor for the next page. It is absent on the last page. */
  readonly next?: string
  /**
   * The page is not full, because it has scanned as many entries as one query may. `next` continues
   * the scan.
   */
  readonly isPartial?: true
  /**
   * This result may miss instances or their latest changes, because of a deploy.
   *
   * It is set if listing the outdated instances takes over five seconds, if most upgrades fail, if
   * any fails in a rollback, or if an upgrade uses the rows of an instance that has over 64 MiB of
   * them.
   */
  readonly isProvisional?: true
  /** How many instances the index cannot hold, if any. `halley class status` names them. */
  readonly unindexed?: number
}

type Fields<State, Index extends IndexDeclaration> = {
  readonly [Path in Index['key'][number] | Carried<Index>]: Path extends Index['key'][number]
    ? KeyPart<State, Path>
    : OrNull<At<State, Path>>
}

type Carried<Index> = Index extends { readonly with: readonly (infer Path extends string)[] }
  ? Path
  : never

/**
 * The type of `where`. A field of the key may have a value only if all fields before it have one,
 * and no field may follow one with bounds.
 */
type Where<State, Key> = Key extends readonly [
  infer First extends string,
  ...infer Rest extends string[]
]
  ?
      | ({
          readonly [_ in First]?: Bounds<NonNullable<KeyPart<State, First>>> & {
            readonly in?: never
          }
        } & {
          readonly [_ in Rest[number]]?: never
        })
      | ({ readonly [_ in First]: KeyPart<State, First> | OneOf<KeyPart<State, First>> } & Where<
          State,
          Rest
        >)
  : unknown

type Filter<State, Index extends IndexDeclaration> = {
  readonly [Path in Index['key'][number] | Carried<Index>]?: Condition<
    Extract<KeyPart<State, Path>, Comparable>
  >
} & {
  /** One of these filters must hold. */
  readonly or?: readonly Filter<State, Index>[]
}

type Condition<T> =
  T | (Bounds<NonNullable<T>> & Partial<OneOf<T>> & { readonly not?: Condition<T> })

type OneOf<T> = { readonly in: readonly T[] }

type Comparable = null | boolean | number | bigint | string | Date

type Bounds<T> = { readonly [_ in 'gt' | 'gte' | 'lt' | 'lte']?: T | undefined } & {
  readonly prefix?: (Extract<T, string> extends never ? never : string) | undefined
}

type KeyPart<State, Path extends string> = Known<OrNull<ItemOf<At<State, Path>>>>

/** A `#private` field is invisible to types, so it may be any comparable value. */
type Known<T> = unknown extends T ? Comparable : T

/** The type at a dotted path. Unlike `keyof`, the intersection also finds `private` fields. */
type At<T, Path extends string> = T extends null | undefined
  ? undefined
  : Path extends `${infer Field}.${infer Rest}`
    ? At<ItemOf<(T & Record<string, unknown>)[Field]>, Rest>
    : (T & Record<string, unknown>)[Path]

type ItemOf<T> = T extends readonly (infer Item)[] | ReadonlySet<infer Item> ? Item : T

type OrNull<T> = T extends undefined ? null : T
