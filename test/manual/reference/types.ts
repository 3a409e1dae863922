// Surveys the libraries' exports with the TypeScript compiler, down to the members of each type.
//
//   halley createNode(): Promise<HalleyNode>
//   halley createNode(1)?: CreateNodeOptions        the first argument may be left out
//   halley GetOptions.pin?: string                  a member that may be absent
//   halley PutOptions.value!: Value                 `!`: one that callers must supply
//
// A type that is not exported has no name that anybody could use, so its members are listed where
// it is used.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { type FunctionTypeNode, SyntaxKind, type TypeParameterDeclaration } from 'typescript/ast'
import {
  API,
  type Checker,
  NodeBuilderFlags,
  type Symbol as Sign,
  SignatureKind,
  SymbolFlags,
  type Type
} from 'typescript/sync'
import { describeExport, type Export } from './exports.ts'

const ROOT = join(import.meta.dirname, '../../..')

/**
 * These entry points have their packages' names in the report. A type that several export is listed
 * under the first.
 */
const FIRST_NAMES: Readonly<Record<string, string>> = {
  '.': 'halley',
  './client': '@halley/client',
  './testing': '@halley/testing',
  './object': '@halley/aso',
  './sandbox': '@halley/sandbox'
}

/**
 * Every module in the `exports` of package.json: its name in the report, the declarations that
 * programs get for it, and its specifier.
 */
function entryPoints(): (readonly [name: string, path: string, specifier: string])[] {
  const { name, exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  return [...new Set([...Object.keys(FIRST_NAMES), ...Object.keys(exports)])]
    .filter((entry) => entry !== './package.json')
    .map((entry) => {
      if (!(entry in exports)) throw new Error(`package.json no longer exports ${entry}`)
      const specifier = posix.join(name, entry)
      return [FIRST_NAMES[entry] ?? specifier, exports[entry].replace(/\.js$/, '.d.ts'), specifier]
    })
}

/**
 * The files that may declare error codes, in a type whose name ends with ErrorCode or FailureCode.
 */
const CODES = /\/(?:errors|failure|outcome|source)\.ts$/

export interface Declared {
  readonly libraries: readonly string[]
  readonly errorCodes: readonly string[]
  readonly options: readonly DeclaredOption[]
  readonly exports: readonly Export[]
  /** The members that have no doc comment, at any depth, by their names in the report. */
  readonly undescribed: readonly string[]
}

/** A member of an exported type of options. */
export interface DeclaredOption {
  /** The type, as in the report: `halley PutOptions`. */
  readonly of: string
  readonly name: string
  /** Its doc comment. */
  readonly text: string
}

export function declared(): Declared {
  const api = new API({ cwd: ROOT })
  try {
    const config = join(import.meta.dirname, 'tsconfig.json')
    const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)
    if (project === undefined) throw new Error(`${config} is no project`)
    const { checker, program } = project
    const exported = entryPoints().flatMap(([name, path, specifier]) => {
      const file = program.getSourceFile(join(ROOT, path))
      const module = file && checker.getSymbolAtLocation(file)
      if (module === undefined)
        throw new Error(`${path} is missing or exports nothing: \`node build.js\` writes it`)
      return checker.getExportsOfModule(module).map((one) => {
        const target = one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one
        return {
          name: `${name} ${one.name}`,
          target,
          described: describeExport(checker, specifier, one.name, target)
        }
      })
    })
    const errorCodes = program.getSourceFileNames().flatMap((path) => {
      const file = CODES.test(path) && !path.includes('node_modules') && program.getSourceFile(path)
      const module = file && checker.getSymbolAtLocation(file)
      const types = module
        ? checker
            .getExportsOfModule(module)
            .filter(({ name }) => /(?:Error|Failure)Code$/.test(name))
        : []
      return types.flatMap((one) => {
        const type = checker.getDeclaredTypeOfSymbol(one)
        return (type.isUnionType() ? type.getTypes() : [type]).flatMap((part) =>
          part.isStringLiteralType() ? part.value : []
        )
      })
    })
    const options = exported
      .filter(({ name }) => /(?:Options|Limits)$/.test(name))
      .flatMap(({ name, target }) =>
        optionsIn(checker, name, checker.getDeclaredTypeOfSymbol(target))
      )
    const exports = exported.map(({ described }) => described)
    const walk = new Walk(checker, exported)
    const libraries = walk.lines()
    return { libraries, errorCodes, options, exports, undescribed: [...walk.undescribed] }
  } finally {
    api.close()
  }
}

function optionsIn(checker: Checker, of: string, type: Type | undefined): DeclaredOption[] {
  const members = type === undefined ? [] : checker.getPropertiesOfType(type)
  return members.flatMap((member) => {
    const text = checker.getDocumentationCommentOfSymbol(member)
    const own = { of, name: member.name, text }
    // The type of `tuning` is not exported, so its members are listed here.
    if (member.name !== 'tuning') return [own]
    const inner = checker.getTypeOfSymbol(member)
    return [own, ...optionsIn(checker, `${of}.tuning`, inner && checker.getNonNullableType(inner))]
  })
}

interface Exported {
  readonly name: string
  readonly target: Sign
}

/** The position at which a type occurs. */
interface Place {
  readonly path: string
  /** Whether callers supply a value of this type, rather than receive one. */
  readonly taken?: boolean
  /** Whether it is a constant, whose value may change, such as a message or a limit. */
  readonly constant?: boolean
  /** The anonymous types currently being listed, so that a recursive one is listed once. */
  readonly within?: readonly number[]
}

/** Formats a union: sorted, without duplicates, and with `undefined` last. */
function joined(texts: Iterable<string>): string {
  const all = new Set(texts)
  if (all.has('true') && all.has('false')) all.add('boolean')
  if (all.has('boolean')) for (const one of ['true', 'false']) all.delete(one)
  if (all.has('string')) for (const one of all) if (one.startsWith('"')) all.delete(one)
  const isAbsent = all.delete('undefined')
  return [...[...all].sort(), ...(isAbsent ? ['undefined'] : [])].join(' | ')
}

/** Follows the types of the exports recursively, and makes a line of the report for each member. */
class Walk {
  /** Filled by `lines`. */
  readonly undescribed = new Set<string>()
  readonly #checker: Checker
  readonly #exported: readonly Exported[]
  readonly #names: ReadonlyMap<number, string>
  /**
   * The members of each exported union. The compiler flattens nested unions, so only its members
   * reveal it inside a larger one.
   */
  readonly #unions: readonly (Exported & { readonly parts: ReadonlySet<number> })[]
  /** The types that occur at each path. */
  readonly #texts = new Map<string, Set<string>>()
  /** The paths that may be absent (`?`), or that callers must supply (`!`). */
  readonly #marks = new Map<string, '?' | '!'>()
  readonly #seen = new Set<string>()

  constructor(checker: Checker, exported: readonly Exported[]) {
    this.#checker = checker
    this.#exported = exported
    this.#names = new Map(exported.toReversed().map(({ name, target }) => [target.id, name]))
    this.#unions = exported.flatMap((one) => {
      if (!(one.target.flags & SymbolFlags.TypeAlias)) return []
      const type = checker.getDeclaredTypeOfSymbol(one.target)
      const parts = type.isUnionType() ? type.getTypes() : []
      return parts.some((part) => part.isObjectType())
        ? [{ ...one, parts: new Set(parts.map(({ id }) => id)) }]
        : []
    })
  }

  lines(): string[] {
    for (const one of this.#exported) this.#export(one)
    return [...this.#texts].map(
      ([path, texts]) => `${path}${this.#marks.get(path) ?? ''}: ${joined(texts)}`
    )
  }

  #export({ name, target }: Exported, taken = false): void {
    if (this.#seen.has(`${name} ${taken}`)) return
    this.#seen.add(`${name} ${taken}`)
    const { flags } = target
    if (flags & SymbolFlags.Value) this.#member(target, { path: name, constant: true })
    if (flags & SymbolFlags.Type)
      this.#note(
        name,
        this.#open(this.#checker.getDeclaredTypeOfSymbol(target), { path: name, taken })
      )
  }

  #note(path: string, text: string): void {
    this.#texts.set(path, (this.#texts.get(path) ?? new Set()).add(text))
  }

  #member(member: Sign, place: Place, mayLack = (member.flags & SymbolFlags.Optional) !== 0): void {
    const type = this.#checker.getTypeOfSymbol(member)
    if (type === undefined) throw new Error(`${place.path} has no type`)
    const text = this.#text(type, place)
    if (mayLack) this.#marks.set(place.path, '?')
    else if (place.taken && !this.#marks.has(place.path)) this.#marks.set(place.path, '!')
    // A function or object needs no line of its own: the lines of its result or members imply it.
    if (!['function', 'object'].includes(text) || this.#marks.has(place.path))
      this.#note(place.path, mayLack ? text.replace(/ \| undefined$/, '') : text)
  }

  #text(given: Type, place: Place): string {
    const type = this.#defaultOf(given) ?? given
    const symbol = type.getAliasSymbol() ?? type.getSymbol()
    const name = type.isUnionType() ? undefined : symbol && this.#names.get(symbol.id)
    if (name !== undefined && symbol !== undefined && name !== place.path) {
      this.#export({ name, target: symbol }, place.taken)
      return name
    }
    return this.#open(type, place)
  }

  /** A type parameter's default. */
  #defaultOf(type: Type): Type | undefined {
    const declared = type.isTypeParameter()
      ? type.getSymbol()?.declarations[0]?.resolve()
      : undefined
    const node = (declared as TypeParameterDeclaration | undefined)?.defaultType
    return node && this.#checker.getTypeFromTypeNode(node)
  }

  /**
   * Lists the members of a type under its path.
   * @returns the remaining description of the type itself
   */
  #open(type: Type, place: Place): string {
    if (type.isUnionType()) return this.#union(type.getTypes(), place)
    if (type.isIntersectionType()) {
      // Compile-time markers, such as the brand of a string, are ignored.
      const base = type
        .getTypes()
        .find(
          (one) =>
            one.isIntrinsicType() ||
            (!this.#isOurs(one.getSymbol()) && this.#checker.getPropertiesOfType(one).length > 0)
        )
      if (base !== undefined) return this.#text(base, place)
    } else if (!type.isObjectType()) {
      const wide = place.constant ? this.#checker.getBaseTypeOfLiteralType(type) : type
      return this.#plain(wide ?? type)
    }
    const symbol = type.getSymbol()
    if (type.isTypeReference() && !(symbol && this.#isOurs(symbol))) {
      const inside = `${place.path}${this.#checker.isArrayLikeType(type) ? '[]' : '<>'}`
      const args = this.#checker
        .getTypeArguments(type)
        .map((one) => this.#text(one, { ...place, path: inside }))
      return `${symbol?.name ?? 'tuple'}<${args.join(', ')}>`
    }
    if (!this.#isOurs(symbol) || place.within?.includes(type.id)) return this.#plain(type)
    return this.#members(type, { ...place, within: [...(place.within ?? []), type.id] })
  }

  #union(parts: readonly Type[], place: Place): string {
    let rest = parts
    const texts: string[] = []
    for (const { name, target, parts: known } of this.#unions) {
      if (name === place.path || known.difference(new Set(rest.map(({ id }) => id))).size > 0)
        continue
      rest = rest.filter(({ id }) => !known.has(id))
      this.#export({ name, target }, place.taken)
      texts.push(name)
    }
    // A member of only one alternative of a union is not required.
    const { taken, ...either } = place
    const isOne = rest.filter((one) => one.isObjectType()).length <= 1
    return joined([...texts, ...rest.map((one) => this.#text(one, isOne ? place : either))])
  }

  #members(type: Type, place: Place): string {
    const { path, within = [] } = place
    let isFunction = false
    let isEmpty = true
    for (const [kind, call] of [
      [SignatureKind.Call, '('],
      [SignatureKind.Construct, ' new(']
    ] as const)
      for (const signature of this.#checker.getSignaturesOfType(type, kind)) {
        isFunction = true
        // The direction reverses for arguments: a callback that callers supply receives its
        // arguments.
        const taken = place.taken !== true
        const declaration = this.#checker.signatureToSignatureDeclaration(
          signature,
          SyntaxKind.FunctionType
        )
        const { parameters } = declaration as FunctionTypeNode
        for (const [at, argument] of signature.getParameters().entries()) {
          const { questionToken, dotDotDotToken } = parameters[at] ?? {}
          const mayLack = questionToken !== undefined || dotDotDotToken !== undefined
          this.#member(argument, { path: `${path}${call}${at + 1})`, taken, within }, mayLack)
        }
        const result = this.#checker.getReturnTypeOfSignature(signature)
        const to = `${path}${call})`
        if (result !== undefined) this.#note(to, this.#text(result, { path: to, within }))
      }
    for (const member of this.#checker.getPropertiesOfType(type)) {
      if (/#|^__|^prototype$/.test(member.name) || !this.#isOurs(member)) continue
      isEmpty = false
      if (this.#lacksDescription(member)) this.undescribed.add(`${path}.${member.name}`)
      this.#member(member, { ...place, path: `${path}.${member.name}` })
    }
    for (const { keyType, valueType } of this.#checker.getIndexInfosOfType(type)) {
      isEmpty = false
      const to = `${path}[${this.#plain(keyType)}]`
      this.#note(to, this.#text(valueType, { ...place, path: to }))
    }
    return isFunction ? 'function' : isEmpty ? this.#plain(type) : 'object'
  }

  /** The keys of a `Record` have no declaration that could carry a comment. */
  #lacksDescription(member: Sign): boolean {
    return (
      member.declarations.length > 0 && this.#checker.getDocumentationCommentOfSymbol(member) === ''
    )
  }

  #plain(type: Type): string {
    return this.#checker.typeToString(
      type,
      undefined,
      NodeBuilderFlags.NoTruncation | NodeBuilderFlags.InTypeAlias
    )
  }

  /** Whether the symbol is Halley's own, rather than a library's or the language's. */
  #isOurs(symbol: Sign | undefined): boolean {
    const paths = symbol?.declarations.map(({ path }) => path) ?? []
    return (
      symbol?.name === '__type' ||
      paths.every((path) => !path.includes('/node_modules/') && !/\/lib\.[^/]+$/.test(path))
    )
  }
}
