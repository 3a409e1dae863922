// Loads what the console shows of an object. `name` is the object's key, with a mark in front if
// it is ordered (keys.ts).
//
// Loading runs no handler, because a get may change or consume the object. The state therefore
// comes from an export, which needs the `operate` right. Without that right, it comes from a get if
// the object has no `onGet`.
import {
  type Access,
  ApiError,
  ask,
  exportOf,
  type Json,
  may,
  objectPath,
  READ_TIMEOUT_MS,
  read,
  WITHHELD
} from './api.ts'
import { withoutBookkeeping } from './data.ts'
import { isOrdered } from './keys.ts'

/** One concurrent version. */
export interface Version {
  readonly value: unknown
  readonly code?: string
}

export interface Inspected {
  /** The object as `GET …/inspect` answers it, without deleted and expired versions. */
  readonly inspection: Json
  readonly context: string | undefined
  /** The nodes that have a copy of it. */
  readonly holders: readonly string[]
  readonly handlers: readonly string[]
  readonly isActive: boolean
}

export interface ObjectState extends Inspected {
  /** Undefined if the token may not read them. */
  readonly versions: readonly Version[] | undefined
}

const NO_OBJECT = { code: 'NOT_FOUND', message: 'there is no object' }

/** @throws ApiError NOT_FOUND if there is no object, or only a deleted or expired one */
export async function inspect(name: string, access: Access): Promise<Inspected> {
  // The export comes first, because inspecting an ordered key would create the Raft groups in a
  // cluster that has none.
  if (isOrdered(name) && may(access, 'operate') && (await exportOf(name)) === undefined)
    throw new ApiError(NO_OBJECT)
  const { body, context, at } = await ask('GET', objectPath(name, '/inspect'), {
    timeoutMs: READ_TIMEOUT_MS
  })
  const all: readonly Json[] = body.versions
  const live = all.filter(({ kind, expiresAt = Infinity }) => kind === 'value' && expiresAt > at)
  if (live.length === 0) throw new ApiError(NO_OBJECT)
  const ended = all.filter((one) => !live.includes(one)).map(({ version }) => version)
  const hasCopy = ({ versions = [] }: Json) => versions.some((one: string) => !ended.includes(one))
  return {
    inspection: { ...body, versions: live },
    context,
    holders: body.replicas.filter(hasCopy).map(({ node }: Json) => node),
    handlers: [...new Set<string>(live.flatMap(({ handlers }) => handlers))],
    isActive: live.some(({ codeHash }) => codeHash !== undefined)
  }
}

/** @throws ApiError NOT_FOUND if there is no object */
export async function loadObject(name: string, access: Access): Promise<ObjectState> {
  const inspected = await inspect(name, access)
  const exported = may(access, 'operate') ? await exportOf(name) : undefined
  if (exported !== undefined && exported !== WITHHELD)
    return { ...inspected, versions: versionsOf(exported) }
  if (inspected.handlers.includes('onGet')) return { ...inspected, versions: undefined }
  const body = await read(objectPath(name))
  return { ...inspected, versions: body.siblings ?? [body] }
}

/** The versions of an exported object, with the states that their handlers see. */
export function versionsOf(exported: Json): Version[] {
  const versions: readonly Version[] = exported.versions ?? [exported]
  return versions.map(({ code, value }) =>
    code === undefined ? { value } : { code, value: withoutBookkeeping(value) }
  )
}

/** For `catch`, where a missing object is no error. */
export function unlessMissing(error: ApiError): undefined {
  if (error.code !== 'NOT_FOUND') throw error
}
