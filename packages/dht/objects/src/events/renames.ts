// Applies `crdt.renamed` before an upgrade, so onUpgrade finds a renamed field under its new name.
// So does the plan of a class's upgrade (upgrade-plan.ts), which counts it neither as new nor as
// removed.
import {
  declarationOfState,
  type EncodedValue,
  hasCrdtFields,
  type RecordDeclaration,
  renamedState,
  renamesBetween,
  type Sibling
} from '@halley/model'
import type { ClassFields } from '../classes/upgrade-plan.ts'

/** What the trial of a class's constructor has shown. */
interface Declared {
  readonly fields: ClassFields | undefined
  readonly declaration: RecordDeclaration | undefined
}

/**
 * A plain state of the former version and the fields of that version, under the names of the next.
 * @throws ModelError VALUE_INVALID
 */
export function withNewNames(
  state: EncodedValue,
  { fields, declaration }: Declared,
  next: Declared
): { readonly state: EncodedValue; readonly fields: ClassFields | undefined } {
  // A rollback may return to a version in which the field has no type.
  const untyped = next.fields?.valued.map((name) => [name, { type: 'latest' }] as const) ?? []
  const after = {
    type: 'record',
    fields: { ...Object.fromEntries(untyped), ...next.declaration?.fields }
  } as const
  const renames = renamesBetween(declaration, after)
  const renamed = (names: readonly string[]) => names.map((name) => renames.get(name) ?? name)
  return {
    state: renamedState(state, declaration, after),
    fields: fields && {
      ...fields,
      valued: renamed(fields.valued),
      empty: renamed(fields.empty),
      optional: renamed(fields.optional)
    }
  }
}

/** Undefined for a version without crdt fields, and for an ordered one, which stores no types. */
export function declarationOfVersion(
  version: Pick<Sibling, 'code' | 'state'>
): RecordDeclaration | undefined {
  return hasCrdtFields(version) ? declarationOfState(version.state) : undefined
}
