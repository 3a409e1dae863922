// Decides which methods of a class clients can call. A method whose visibility cannot be determined
// is not public.
//
// The compiler of TypeScript drops `private` and `protected`. So the methods of compiled JavaScript
// are looked up in what it was compiled from, or in its declarations (compiled.ts).

import type { Class, ClassMethod, Node } from '@babel/types'
import { HANDLER_NAMES } from '@halley/objects'
import type { Module } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { isTypeScript, packageOf } from '../files.ts'
import { keyOf } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'
import { isCompiled, originalsOf } from './compiled.ts'

export interface PublicMethod {
  readonly name: string
  readonly method: ClassMethod
  readonly declarer: Declared
}

/**
 * `hidden`: private or protected. `default`: the method has no modifier, in code that could have
 * one. `unknown`: the code is compiled, and no declaration of the method was found.
 */
type Visibility = 'public' | 'default' | 'hidden' | 'unknown'

/** One class in the chain of inheritance. */
interface Level {
  readonly declarer: Declared
  /**
   * The class is JavaScript that marks none of its methods as public or hidden, so a compiler may
   * have dropped their modifiers without a trace.
   */
  readonly isUnmarked?: boolean
  visibilityOf(name: string): Visibility | undefined
}

const HIDING_TAG = /@(?:access\s+(?:private|protected|package)|private|protected)\b/
const PUBLIC_TAG = /(?<![\w/])@(?:access\s+)?public\b/

/**
 * @param chain the class, followed by its base classes
 * @param isStatic asks for the query functions instead, which are static and async
 * @throws SourceError
 */
export async function publicMethods(
  chain: readonly Declared[],
  sources: Sources,
  isStatic = false
): Promise<PublicMethod[]> {
  const levels: Level[] = []
  const modules = chain.map(({ module }) => module)
  for (const [at, declarer] of chain.entries())
    levels.push(await levelOf(declarer, modules.slice(0, at), sources, isStatic))
  const found: PublicMethod[] = []
  // If several classes have a member of one name, the most derived class decides. Handlers are
  // never public.
  const taken = new Set(HANDLER_NAMES)
  for (const [at, level] of levels.entries()) {
    const { declarer } = level
    const unknown: string[] = []
    for (const [name, members] of membersOf(declarer.node, isStatic)) {
      // A member that is only declared leaves its name to the base class that implements it.
      if (taken.has(name) || members.every(({ type }) => type === 'TSDeclareMethod')) continue
      taken.add(name)
      // The implementation follows the signatures of its overloads.
      const method = members.at(-1)
      if (method?.type !== 'ClassMethod' || !mayBePublic(name, method, isStatic)) continue
      if (!isWrittenForClients(declarer.module, sources)) continue
      const visibility = level.visibilityOf(name)
      if (visibility === 'unknown') unknown.push(name)
      const isPublic =
        visibility === 'public' ||
        (visibility === 'default' && mayInherit(name, levels.slice(at), sources))
      if (isPublic) found.push({ name, method, declarer })
    }
    if (!isStatic && level.isUnmarked) warnOfHelpers(declarer, found, sources)
    const isFatal = at === 0 && found.length === 0
    if (unknown.length > 0) reportUnknown(declarer, unknown, isFatal, sources)
  }
  return found
}

/** Whether a method's kind and name allow clients to call it, whatever its modifiers say. */
function mayBePublic(name: string, method: ClassMethod, isStatic: boolean): boolean {
  if (method.kind !== 'method' || (isStatic && !method.async)) return false
  return !/^[_#]/.test(name) && !(name in Object.prototype)
}

/**
 * The JavaScript of a package is not written for the clients of the class that extends it. Halley's
 * own base classes are.
 */
function isWrittenForClients({ path }: Module, sources: Sources): boolean {
  return sources.isOwn(path) || isTypeScript(path) || packageOf(path) === 'halley-dht'
}

/**
 * Warns of methods whose visibility cannot be determined.
 * @param isFatal the class itself has no public method, so this is an error
 * @throws SourceError
 */
function reportUnknown(
  { module, node }: Declared,
  names: readonly string[],
  isFatal: boolean,
  sources: Sources
): void {
  const why = `${module.name} seems to be compiled, and no .d.ts says whether ${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} public`
  const advice =
    'use its TypeScript source, compile it with "declaration": true, or mark public methods with /** @public */; if it is written by hand, set "allowJs" in tsconfig.json'
  if (isFatal) throw module.mistake(node, `${why}; ${advice}`)
  sources.warn(`${why}, so clients cannot call that; ${advice}`)
}

/**
 * Whether a method without a modifier is public. It is, unless it overrides a hidden method. In
 * that case the author gets a warning, and the method is public in TypeScript and hidden in
 * JavaScript.
 */
function mayInherit(name: string, [level, ...bases]: readonly Level[], sources: Sources): boolean {
  const inherited = bases
    .map((base) => base.visibilityOf(name))
    .find((one) => one === 'hidden' || one === 'public')
  if (level === undefined || inherited !== 'hidden') return true
  const { path, name: file } = level.declarer.module
  const isPublic = isTypeScript(path)
  const advice = isPublic
    ? 'and clients can call it; mark it protected, or public if they should'
    : 'so clients cannot call it; mark it with /** @public */ if they should'
  sources.warn(`${name} in ${file} overrides a method that is not public, ${advice}`)
  return isPublic
}

/**
 * Warns of public methods that the class also calls itself, because their author may have meant
 * them to be private.
 */
function warnOfHelpers(declarer: Declared, found: readonly PublicMethod[], sources: Sources): void {
  const text = declarer.module.textOf(declarer.node)
  const helpers = found.flatMap(({ name, declarer: its }) =>
    its === declarer && text.includes(`this.${name}(`) ? name : []
  )
  if (helpers.length === 0) return
  sources.warn(
    `clients can call ${helpers.join(', ')}, which ${declarer.module.name} also calls itself; mark that /** @private */ or /** @public */. If the file is compiled, keep its .d.ts beside it`
  )
}

/**
 * Chooses where the visibility of a class's methods is read from: the class's own source, or, if
 * that is compiled, also its TypeScript declarations.
 */
async function levelOf(
  declarer: Declared,
  subclasses: readonly Module[],
  sources: Sources,
  isStatic: boolean
): Promise<Level> {
  const written = (name: string) => writtenVisibility(declarer, name, isStatic)
  if (isTypeScript(declarer.module.path)) return { declarer, visibilityOf: written }
  if (!(await isCompiled(declarer.module, subclasses, sources))) {
    const methods = [...membersOf(declarer.node, isStatic)].filter(
      ([, [first]]) => first?.type !== 'ClassProperty'
    )
    const isUnmarked = methods.every(([name]) => !/^[_#]/.test(name) && written(name) === 'default')
    return { declarer, isUnmarked, visibilityOf: written }
  }
  const originals = await originalsOf(declarer, sources)
  const visibilityOf = (name: string): Visibility | undefined => {
    const declared = originals.map((one) => writtenVisibility(one, name, isStatic))
    if ([written(name), ...declared].includes('hidden')) return 'hidden'
    if (written(name) !== 'default') return written(name)
    return declared.length === 0 || declared.includes(undefined) ? 'unknown' : 'public'
  }
  return { declarer, visibilityOf }
}

/**
 * The visibility that the modifiers and JSDoc tags of a member and its overloads give. Undefined if
 * the class has no such member.
 */
function writtenVisibility(
  { node }: Declared,
  name: string,
  isStatic: boolean
): Visibility | undefined {
  const members = membersOf(node, isStatic).get(name)
  if (members === undefined) return undefined
  const modifiers = members.map((member) =>
    'accessibility' in member ? member.accessibility : undefined
  )
  const parts = members.flatMap((member): Node[] => [
    member,
    member.key,
    ...(('decorators' in member && member.decorators) || [])
  ])
  const comments = parts
    .flatMap(({ leadingComments }) => leadingComments ?? [])
    .map(({ value }) => value)
  const jsdoc = comments.filter((text) => text.startsWith('*')).join('\n')
  if (modifiers.includes('private') || modifiers.includes('protected') || HIDING_TAG.test(jsdoc))
    return 'hidden'
  return modifiers.includes('public') || PUBLIC_TAG.test(jsdoc) ? 'public' : 'default'
}

/** The members of instances, or of the class itself, by name. */
function membersOf({ body }: Class, isStatic: boolean) {
  const members = body.body
    .filter((member) => 'key' in member)
    .filter((member) => Boolean(member.static) === isStatic && keyOf(member) !== undefined)
  return Map.groupBy(members, (member) => keyOf(member) as string)
}
