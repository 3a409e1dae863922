// Generates the site's reference of the library from its types and doc comments: a page for each
// entry point.
import type { Described, Export, Member } from '../exports.ts'
import { layOut } from './declaration-layout.ts'
import { anchor, MADE, type SitePage, sentence, table } from './markdown.ts'

/**
 * What each entry point has, in the order of the index. A type that several export is described
 * under the first.
 */
const MODULES: Readonly<Record<string, string>> = {
  'halley-dht': 'a node for your own program',
  'halley-dht/client': 'the [client](../build/client.md), for web pages and programs',
  'halley-dht/object':
    '[`comet`](../build/objects/host.md), and everything else that a class or an object imports',
  'halley-dht/testing': 'the [test network](../build/testing.md)',
  'halley-dht/react': '[hooks](../build/pages.md#hooks) for React',
  'halley-dht/vite': 'the [plugin](../build/pages.md#react-and-vite) that starts nodes with Vite',
  'halley-dht/yjs': 'the provider of a [Yjs document](../build/yjs.md)',
  'halley-dht/yjs/object': 'the class that stores a Yjs document',
  'halley-dht/steps':
    "a workflow's side of [steps in your own process](../build/workflows.md#steps-in-your-own-process)",
  'halley-dht/steps/server':
    'the server of [steps in your own process](../build/workflows.md#steps-in-your-own-process)',
  'halley-dht/bittorrent':
    "announces and finds torrents in [BitTorrent's DHT](../more/bittorrent-dht.md#from-a-program)",
  'halley-dht/lab': 'the API for your own [protocols and experiments](../more/lab-protocols.md)',
  'halley-dht/sandbox': 'the [sandbox alone](../../sandbox/README.md)'
}

/**
 * A type links to another one if it inherits at least this many properties from it. Fewer are
 * repeated, because a link would save the reader nothing.
 */
const LINKED_FROM = 3

/**
 * Where each export and method is described, by its declaration. Any other place that has it links
 * there.
 */
type Anchors = Map<string, { readonly id: string; readonly of: Export }>

/** @throws Error if an entry point is missing from MODULES */
export function libraryPages(all: readonly Export[]): SitePage[] {
  const unknown = all.find(({ module }) => !(module in MODULES))
  if (unknown !== undefined) throw new Error(`${unknown.module} is missing from MODULES`)
  const shown = Object.keys(MODULES).flatMap((module) =>
    all
      .filter((one) => one.module === module)
      .toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1))
  )
  const anchors = anchorsOf(shown)
  const owners = ownersOf(shown)
  return Object.entries(MODULES).map(([module, purpose]) => {
    const exports = shown.filter((one) => one.module === module)
    const own = exports.filter((one) => anchors.get(one.declaration)?.of === one)
    const parts = [
      `# ${module}`,
      MADE,
      `This part of the [library](library.md) provides ${purpose}. It exports:`,
      exports.map((one) => linkTo(one, anchors)).join(', '),
      ...own.flatMap((one) => exportSection(one, anchors, owners))
    ]
    const text = `${parts.filter((part) => part !== '').join('\n\n')}\n`
    return { path: `docs/reference/${pageOf(module)}`, section: module.replaceAll('/', ''), text }
  })
}

function pageOf(module: string): string {
  return `library-${module.split('/').slice(1).join('-') || 'node'}.md`
}

/** Functions come first, then the types that have methods, then data. */
function rankOf({ isType, signatures, members }: Export): number {
  if (!isType && signatures.length > 0) return 0
  return members.some(isMethod) ? 1 : 2
}

/** An optional function, such as a callback among options, is shown as a property. */
function isMethod({ signatures, isOptional }: Member): boolean {
  return signatures.length > 0 && !isOptional
}

/** An anchor is a name, such as `Client` or `Client.room`. */
function anchorsOf(exports: readonly Export[]): Anchors {
  const anchors: Anchors = new Map()
  for (const of of exports)
    if (!anchors.has(of.declaration)) anchors.set(of.declaration, { id: of.name, of })
  const methods = [...anchors.values()].flatMap((owner) =>
    owner.of.members.filter(isMethod).map((method) => ({ ...owner, method }))
  )
  // A method is described under the type that declares it, if that is exported.
  for (const { id, of, method } of methods.toSorted((a, b) => +b.method.isOwn - +a.method.isOwn))
    if (!anchors.has(method.declaration))
      anchors.set(method.declaration, { id: `${id}.${method.name.replace('static ', '')}`, of })
  return anchors
}

/**
 * Where each property is described: under the exported type that declares it, or else under the
 * first that inherits it.
 */
function ownersOf(exports: readonly Export[]): Map<string, Export> {
  const owners = new Map<string, Export>()
  for (const of of exports)
    for (const member of of.members)
      if (member.isOwn || !owners.has(identityOf(member))) owners.set(identityOf(member), of)
  return owners
}

function identityOf({ declaration, name, type, isOptional, text }: Member): string {
  return [declaration, name, type, isOptional, text].join()
}

function exportSection(
  one: Export,
  anchors: Anchors,
  owners: ReadonlyMap<string, Export>
): string[] {
  const { name, signatures, members } = one
  const methods = members.filter(isMethod)
  const own = methods.filter(({ declaration }) => anchors.get(declaration)?.of === one)
  const inherited = methods.filter((method) => !own.includes(method))
  const byOwner = Map.groupBy(
    members.filter((member) => !isMethod(member)),
    (member) => (member.isOwn ? one : owners.get(identityOf(member))!)
  )
  const linked = [...byOwner].filter(
    ([owner, shared]) => owner !== one && shared.length >= LINKED_FROM
  )
  const properties = members.filter(
    (member) => !isMethod(member) && !linked.some(([, shared]) => shared.includes(member))
  )
  return [
    heading('##', one, rankOf(one) === 0 ? `${name}()` : name, anchors),
    code(signatures.length + members.length > 0 ? signatures : [definitionOf(one)]),
    prose(one).join('\n\n'),
    properties.length === 0
      ? ''
      : table(
          ['property', 'type', 'meaning'],
          properties.map((property) => [
            nameOf(property),
            `\`${simplified(property.type).replaceAll('`', "'")}\``,
            prose(property).join(' ')
          ])
        ),
    ...linked.map(
      ([owner, shared]) =>
        `It shares these properties with ${linkTo(owner, anchors)}: ${shared.map(nameOf).join(', ')}.`
    ),
    inherited.length === 0
      ? ''
      : `It also has ${inherited.map((method) => linkTo(method, anchors)).join(', ')}.`,
    ...own.flatMap((method) => [
      heading('###', method, `${name}.${method.name.replace('static ', '')}()`, anchors),
      code(method.signatures),
      ...prose(method)
    ])
  ]
}

function definitionOf({ name, isType, type, typeParameters }: Export): string {
  if (!isType) return `const ${name}: ${type}`
  // The compiler prints an interface without public members as its own name.
  return type === name + typeParameters
    ? `interface ${type}`
    : `type ${name}${typeParameters} = ${type}`
}

function nameOf({ name, isOptional }: Member): string {
  return `\`${name}${isOptional ? '?' : ''}\``
}

function heading(
  level: string,
  { declaration }: Described,
  title: string,
  anchors: Anchors
): string {
  return `${anchor(anchors.get(declaration)!.id)}\n\n${level} ${title}`
}

function linkTo({ name, declaration }: Described, anchors: Anchors): string {
  const { id, of } = anchors.get(declaration)!
  return `[\`${name}\`](${pageOf(of.module)}#${id})`
}

function code(lines: readonly string[]): string {
  return lines.length === 0
    ? ''
    : `\`\`\`typescript\n${lines.map(simplified).flatMap(layOut).join('\n')}\n\`\`\``
}

/**
 * Drops a default type argument, and shows the type of a constant sentence as `string`, instead of
 * repeating the sentence.
 */
function simplified(type: string): string {
  return type
    .replaceAll('Uint8Array<ArrayBufferLike>', 'Uint8Array')
    .replace(/"(?:[^"\\]|\\.)*"/g, (literal) =>
      literal.split(' ').length > 2 ? 'string' : literal
    )
}

/** The paragraphs of a doc comment. */
function prose({ text, tags }: Described): string[] {
  const notes = tags.flatMap(({ name, text = '' }) => {
    if (name === 'param') return sentence(text.replace(/^_?(\w+)\s+/, '`$1`: '))
    return ['returns', 'throws', 'deprecated'].includes(name)
      ? sentence(`${name} ${text.replace(', …', ' and others')}`)
      : []
  })
  return [text, ...new Set(notes)].filter((part) => part !== '')
}
