// Describes the exports of each entry point as a reader needs them: with their signatures and doc
// comments. pages/library.ts lays them out.
import {
  type Checker,
  type Symbol as Sign,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFormatFlags
} from 'typescript/sync'

/** By default, the compiler replaces the end of a long type with `...`. */
const WHOLE = TypeFormatFlags.NoTruncation

/** An export, or a member of one. */
export interface Described {
  readonly name: string
  /** Equal for two symbols with one declaration, such as a method and its inherited copy. */
  readonly declaration: string
  readonly text: string
  /** Its `@param`, `@returns` and `@throws`. */
  readonly tags: readonly { readonly name: string; readonly text?: string | undefined }[]
  /** Empty unless it can be called or constructed. */
  readonly signatures: readonly string[]
  readonly type: string
}

export interface Member extends Described {
  readonly isOptional: boolean
  /** False if the member is inherited or picked from another type. */
  readonly isOwn: boolean
}

export interface Export extends Described {
  /** The entry point, such as `halley-dht/client`. */
  readonly module: string
  readonly isType: boolean
  /** The parameters of a generic type, such as `<Functions>`. Otherwise it is empty. */
  readonly typeParameters: string
  readonly members: readonly Member[]
}

export function describeExport(
  checker: Checker,
  module: string,
  name: string,
  target: Sign
): Export {
  const isType = (target.flags & SymbolFlags.Type) !== 0
  const type = isType ? checker.getDeclaredTypeOfSymbol(target) : checker.getTypeOfSymbol(target)
  const reference = isType && type !== undefined ? checker.typeToString(type, undefined, WHOLE) : ''
  const typeParameters = reference.startsWith(`${name}<`) ? reference.slice(name.length) : ''
  const described = { ...describe(checker, name, target, type), typeParameters }
  const membersOf = (of: Type | undefined, prefix = ''): Member[] =>
    (of?.isObjectType() || of?.isIntersectionType() ? checker.getPropertiesOfType(of) : [])
      .filter(isPublic)
      .map((member) => ({
        ...describe(checker, prefix + member.name, member, checker.getTypeOfSymbol(member)),
        isOptional: (member.flags & SymbolFlags.Optional) !== 0,
        isOwn: member.getParent()?.id === target.id
      }))
  if (!(target.flags & SymbolFlags.Class)) {
    const members = membersOf(type)
    // Of the constants, only those with methods are opened, such as `comet`.
    const isOpened = isType || members.some(({ signatures }) => signatures.length > 0)
    return { ...described, module, isType, members: isOpened ? members : [] }
  }
  const statics = checker.getTypeOfSymbol(target)
  return {
    ...described,
    module,
    isType,
    signatures: signaturesOf(checker, `new ${name}`, statics, SignatureKind.Construct),
    members: [...membersOf(statics, 'static '), ...membersOf(type)]
  }
}

function describe(checker: Checker, name: string, symbol: Sign, type: Type | undefined): Described {
  const [declared] = symbol.declarations
  const isAlias = (symbol.flags & SymbolFlags.TypeAlias) !== 0
  const isOptional = (symbol.flags & SymbolFlags.Optional) !== 0
  const format = isAlias ? WHOLE | TypeFormatFlags.InTypeAlias : WHOLE
  const text = type && checker.typeToString(type, undefined, format)
  return {
    name,
    declaration: `${declared?.path}:${declared?.index}`,
    text: checker.getDocumentationCommentOfSymbol(symbol),
    tags: checker.getJsDocTagsOfSymbol(symbol),
    signatures: signaturesOf(
      checker,
      name,
      type && checker.getNonNullableType(type),
      SignatureKind.Call
    ),
    type: (isOptional ? text?.replace(/ \| undefined$/, '') : text) ?? 'unknown'
  }
}

function signaturesOf(
  checker: Checker,
  name: string,
  type: Type | undefined,
  kind: SignatureKind
): string[] {
  return (type === undefined ? [] : checker.getSignaturesOfType(type, kind)).map(
    (signature) =>
      name + checker.signatureToString(signature, undefined, WHOLE).replace(/^new /, '')
  )
}

/**
 * Leaves out private members, and those of the language and of libraries, such as the `stack` of an
 * error.
 */
function isPublic({ name, declarations }: Sign): boolean {
  return (
    !/#|^_|^prototype$/.test(name) &&
    declarations.every(
      ({ path }) => !path.includes('/node_modules/') && !/\/lib\.[^/]+$/.test(path)
    )
  )
}
