// Compiles an author's class, the default export of a file, into an object that nodes can run
// (../guest/class.js). The bundler calls it (../bundle/bundle.ts). Visibility and types exist only
// in the source, so the table of public methods and the checks of their arguments are generated
// here. The `chain` is the class, followed by its base classes.
//
// The result is the bundle's entry module, which exports
// `adapt(Class, "Seats", { book: … }, fields)`. `fields` is what the source shows about the class's
// fields (`DeclaredFields` in ../guest/types.d.ts).

import { unknownName } from '@halley/basics/spelling'
import type { ClassLimits } from '@halley/model'
import { misspeltHandler, REPLICATION_OPTIONS } from '@halley/objects'
import type { Sources } from '../bundle/sources.ts'
import { keyOf } from '../syntax/tree.ts'
import { ArgumentChecks } from './arguments.ts'
import { chainOf, type Declared, extendsRoom, findClass, membersIn } from './chain.ts'
import { crdtFieldsIn, exportWithCrdtFields, moveInitialisers } from './crdt.ts'
import { warnOfUnstorableFields } from './field-types.ts'
import { checkFields, declaredFields, renamePrivates } from './fields.ts'
import { answersHttp } from './http.ts'
import { declaredIndexes, isAlwaysWritable } from './indexes.ts'
import { checkInitialValues } from './initial-values.ts'
import { markVerdicts } from './joins.ts'
import { declaredLimits } from './limits.ts'
import { markOperators } from './operators.ts'
import { changesPrevious } from './previous.ts'
import { TypeNames } from './types.ts'
import { publicMethods } from './visibility.ts'
import { catchVoided } from './voided.ts'

export interface CompiledClass {
  readonly name: string
  /** The module that the bundle starts from. */
  readonly entry: string
  readonly limits: ClassLimits
  readonly isAlwaysWritable: boolean
}

/**
 * Undefined if the main file's default export is not a class. Adds the files that it edits to
 * `sources.rewritten`.
 * @throws SourceError
 */
export async function compileClass(sources: Sources): Promise<CompiledClass | undefined> {
  const main = await sources.module(sources.main)
  const exported = await findClass(sources, main, main.exported('default'))
  if (exported === undefined) return undefined
  const chain = await chainOf(sources, exported)
  checkFields(chain)
  checkSpelling(chain, sources)
  checkInitialValues(chain)
  const edits = renamePrivates(chain)
  catchVoided(chain, edits)
  const isRoom = chain.some(extendsRoom)
  if (isRoom) markVerdicts(chain, edits)
  const crdtFields = crdtFieldsIn(chain)
  moveInitialisers(crdtFields, edits)
  const names = new TypeNames()
  for (const { module } of chain) await names.read(module, sources)
  await warnOfUnstorableFields(chain, names, sources)
  const checks = new ArgumentChecks(names, exported)
  const tableOf = async (isStatic: boolean): Promise<string> => {
    const entries = (await publicMethods(chain, sources, isStatic)).map(
      ({ name, method, declarer }) => {
        // The first argument of a room's onJoin is the connection, which Halley passes itself.
        const firstChecked = isRoom && name === 'onJoin' ? 1 : 0
        return `${JSON.stringify(name)}: ${checks.entryOf(name, method, declarer, firstChecked)}`
      }
    )
    return `{ __proto__: null, ${entries.join(', ')} }`
  }
  const name = exported.module.nameOfClass(exported.node) ?? exported.module.defaultName
  const indexes = declaredIndexes(chain, names)
  if (indexes !== undefined) await markOperators(chain, sources, edits)
  for (const [{ path }, text] of edits) sources.rewritten.set(path, text)
  const fields = { ...declaredFields(chain), ...(changesPrevious(chain) && { isShared: true }) }
  const adapted = (methods: string) =>
    `adapt(Class, ${JSON.stringify(name)}, ${methods}, ${JSON.stringify(fields)})`
  checkRoom(chain, isRoom, sources)
  checkDocumentTimers(chain)
  const table = await tableOf(false)
  const methods = answersHttp(chain) ? `withHttp(Class, ${table})` : table
  // A room and a class with indexes each get a further adapter around `adapt(…)`.
  let object = isRoom
    ? `withRoom(Class, ${methods}, (methods) => ${adapted('methods')})`
    : adapted(methods)
  if (indexes !== undefined)
    object = `withQueries(adapt, ${object}, Class, ${JSON.stringify(name)}, ${JSON.stringify(indexes)}, ${await tableOf(true)})`
  // The bundler drops the adapters that are not used.
  const entry = `import Class from 'halley:main'
    import { adapt } from 'halley:guest/class.js'
    import { withHttp } from 'halley:guest/http.js'
    import { withQueries } from 'halley:guest/queries.js'
    import { withRoom } from 'halley:guest/room.js'
    ${checks.source}
    ${exportWithCrdtFields(crdtFields, [...fields.initialised, ...fields.optional], object)}`
  return {
    name,
    entry,
    limits: declaredLimits(chain),
    isAlwaysWritable: isAlwaysWritable(chain)
  }
}

/**
 * Refuses a method whose name is a misspelt handler, and an unknown option in a field
 * `replication`. A node cannot check these, because it sees neither the private methods of a class
 * nor its fields. Classes from packages are skipped, because the author cannot change them.
 */
function checkSpelling(chain: readonly Declared[], sources: Sources): void {
  for (const { module, member } of membersIn(chain)) {
    if (!sources.isOwn(module.path) || !('key' in member) || member.static) continue
    const name = keyOf(member) ?? ''
    const misspelt =
      member.type === 'ClassMethod' && member.kind === 'method' && misspeltHandler(name)
    if (misspelt) throw module.mistake(member, misspelt)
    if (
      name !== 'replication' ||
      member.type !== 'ClassProperty' ||
      member.value?.type !== 'ObjectExpression'
    )
      continue
    for (const property of member.value.properties) {
      const option = 'key' in property ? keyOf(property) : undefined
      if (option !== undefined && !REPLICATION_OPTIONS.includes(option))
        throw module.mistake(property, unknownName('replication', option, REPLICATION_OPTIONS))
    }
  }
}

/**
 * Refuses a member of a room that would hide `this.room`. Warns of an `onJoin` or `onLeave` that
 * would never run as a hook, because the class does not extend `Room`. A method counts as meant for
 * a room if its first parameter has the type `Connection`, or is named `connection`.
 */
function checkRoom(chain: readonly Declared[], isRoom: boolean, sources: Sources): void {
  for (const { module, member } of membersIn(chain)) {
    const name = 'key' in member && !member.static ? keyOf(member) : undefined
    if (isRoom && name === 'room')
      throw module.mistake(member, 'a member named room would hide this.room; give it another name')
    const [first] = member.type === 'ClassMethod' ? member.params : []
    const isHook = (name === 'onJoin' || name === 'onLeave') && first !== undefined
    if (!isRoom && isHook && /:\s*Connection\b|^connection$/.test(module.textOf(first)))
      sources.warn(
        `the class does not extend Room, so ${name} is an ordinary method, and nobody can join`
      )
  }
}

/**
 * Refuses a subclass of `YDocument` whose onTimer does not call `super.onTimer`. A Yjs document
 * compacts itself in that handler.
 */
function checkDocumentTimers(chain: readonly Declared[]): void {
  const at = chain.findIndex(({ node }) => node.id?.name === 'YDocument')
  const subclasses = at < 0 ? [] : chain.slice(0, at)
  for (const { module, member } of membersIn(subclasses))
    if (
      'key' in member &&
      keyOf(member) === 'onTimer' &&
      !module.textOf(member).includes('super.onTimer')
    )
      throw module.mistake(
        member,
        'call super.onTimer(tick) in this onTimer, or the document is never compacted'
      )
}
