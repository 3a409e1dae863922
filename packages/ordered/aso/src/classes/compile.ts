// Compiles an author's class, the default export of a file, into an object that nodes can run (../guest/class.js). It follows `extends` through
// the files, because visibility and types exist only in the source: from them come the table of public methods, and the checks of their
// arguments.

import { basename } from 'node:path'
import type { ClassLimits } from '@halley/model'
import type { PluginBuild } from 'esbuild'
import type { Binding, Module } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { isOurs } from '../bundle/typescript.ts'
import { keyOf } from '../syntax/tree.ts'
import { ArgumentChecks } from './arguments.ts'
import { unstorableFields } from './field-types.ts'
import { checkFields, type Declared, declaredFields, renamePrivates } from './fields.ts'
import { answersHttp } from './http.ts'
import { declaredIndexes, usesFilters } from './indexes.ts'
import { checkInitialValues } from './initial-values.ts'
import { declaredLimits } from './limits.ts'
import { changesPrevious } from './previous.ts'
import { surprisesIn } from './surprises.ts'
import { TypeNames } from './types.ts'
import { publicMethods } from './visibility.ts'
import { catchVoided } from './voided.ts'

export interface CompiledClass {
  readonly name: string
  /** The module that the bundle starts from. */
  readonly entry: string
  readonly limits: ClassLimits
  readonly hasFilters: boolean
}

/**
 * Undefined if the main file's default export is not a class. Adds the files that it edits to `sources.rewritten`.
 * @throws SourceError
 */
export async function compileClass(
  sources: Sources,
  bundler: PluginBuild
): Promise<CompiledClass | undefined> {
  const finder = new ClassFinder(sources, bundler)
  const main = await sources.module(sources.main)
  const exported = await finder.follow(main, main.exported('default'))
  if (exported === undefined) return undefined
  const chain = await finder.withBases(exported)
  checkFields(chain)
  checkInitialValues(chain)
  sources.warnings.push(...surprisesIn(chain))
  const edits = renamePrivates(chain)
  catchVoided(chain, edits)
  for (const [{ path }, text] of edits) sources.rewritten.set(path, text)
  const names = new TypeNames()
  for (const { module } of chain) await names.read(module, sources, bundler)
  for (const doubt of await unstorableFields(chain, names, (module, binding) =>
    finder.follow(module, binding)
  ))
    sources.warn(doubt)
  const checks = new ArgumentChecks(names)
  const tableOf = async (isStatic: boolean): Promise<string> => {
    const entries = (await publicMethods(chain, sources, isStatic)).map(
      ({ name, method, declarer }) => `${JSON.stringify(name)}: ${checks.entryOf(method, declarer)}`
    )
    return `{ __proto__: null, ${entries.join(', ')} }`
  }
  const name = nameOf(exported)
  const indexes = declaredIndexes(chain, names)
  const fields = { ...declaredFields(chain), ...(changesPrevious(chain) && { isShared: true }) }
  const adapted = (methods: string) =>
    `adapt(Class, ${JSON.stringify(name)}, ${methods}, ${JSON.stringify(fields)})`
  const isRoom = chain.some(extendsRoom)
  checkRoom(chain, isRoom, sources)
  const table = await tableOf(false)
  const methods = answersHttp(chain) ? `withHttp(Class, ${table})` : table
  let object = isRoom ? `withRoom(Class, ${methods}, (methods) => ${adapted('methods')})` : adapted(methods)
  if (indexes !== undefined)
    object = `withQueries(adapt, ${object}, Class, ${JSON.stringify(name)}, ${JSON.stringify(indexes)}, ${await tableOf(true)})`
  // The bundler drops the adapters that are not used.
  const entry = `import Class from 'halley:main'
    import { adapt } from 'halley:guest/class.js'
    import { withHttp } from 'halley:guest/http.js'
    import { withQueries } from 'halley:guest/queries.js'
    import { withRoom } from 'halley:guest/room.js'
    ${checks.source}
    export default ${object}`
  return { name, entry, limits: declaredLimits(chain), hasFilters: usesFilters(chain) }
}

/** Whether the class directly extends the `Room` of 'halley-dht/object', as opposed to another class of that name. */
function extendsRoom({ node, module }: Declared): boolean {
  return !!node.superClass && isOurs(module, node.superClass, 'Room')
}

/** Finds hooks that would never run, and members that would hide `this.room`. */
function checkRoom(chain: readonly Declared[], isRoom: boolean, { warnings }: Sources): void {
  for (const { module, node } of chain)
    for (const member of node.body.body) {
      const name = 'key' in member && !member.static ? keyOf(member) : undefined
      if (isRoom && name === 'room')
        throw module.mistake(member, 'a member named room would hide this.room; give it another name')
      const [first] = member.type === 'ClassMethod' ? member.params : []
      const isHook = (name === 'onJoin' || name === 'onLeave') && first !== undefined
      if (!isRoom && isHook && /:\s*Connection\b|^connection$/.test(module.textOf(first)))
        warnings.push({
          kind: 'warning',
          message: `the class does not extend Room, so ${name} is an ordinary method, and nobody can join`
        })
    }
}

/** A class without a name is named after its file. */
function nameOf({ node, module }: Declared): string {
  const file = basename(module.path).replace(/(?<=.)\..*/, '')
  return module.nameOfClass(node) ?? file.replace(/\s/g, '-')
}

class ClassFinder {
  readonly #sources: Sources
  readonly #bundler: PluginBuild

  constructor(sources: Sources, bundler: PluginBuild) {
    this.#sources = sources
    this.#bundler = bundler
  }

  /** The class behind a binding, through any number of imports. */
  async follow(
    module: Module,
    binding: Binding | undefined,
    seen = new Set<string>()
  ): Promise<Declared | undefined> {
    if (binding === undefined || 'node' in binding) return binding && { module, node: binding.node }
    const { from, name } = binding
    const other = await this.#sources.imported(this.#bundler, from, module)
    if (other === undefined || seen.has(`${other.path} ${name}`)) return undefined
    seen.add(`${other.path} ${name}`)
    const stars = other.statements.flatMap((node) =>
      node.type === 'ExportAllDeclaration' ? { from: node.source.value, name } : []
    )
    const direct = other.exported(name)
    for (const next of direct !== undefined || name === 'default' ? [direct] : stars) {
      const found = await this.follow(other, next, seen)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** The class, followed by its base classes. */
  async withBases(declared: Declared, derived: readonly Declared[] = []): Promise<Declared[]> {
    const { module, node } = declared
    const chain = [...derived, declared]
    if (!node.superClass || extendsRoom(declared)) return chain
    const base = await this.follow(module, module.binding(node.superClass))
    if (base !== undefined && !chain.some((one) => one.node === base.node)) return this.withBases(base, chain)
    throw module.mistake(
      node.superClass,
      `cannot find the class ${module.textOf(node.superClass)}; a base class must be declared at the top level of an ES module`
    )
  }
}
