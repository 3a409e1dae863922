// The header comments of a bundle, which is an object's code with its imports, compiled into one
// module. They say what the code is without running it. The bundler
// (packages/ordered/aso/src/bundle) writes them, and nodes and the command line read them.

const BUNDLE = '// halley bundle'
const CLASS = /^\/\/ halley bundle of class (\S{1,256})\n/

/** The first line of a bundle. @param className the name of the class that was compiled, if any */
export function bundleHeader(className?: string): string {
  return className === undefined ? `${BUNDLE}\n` : `${BUNDLE} of class ${className}\n`
}

/** The second line of a workflow's bundle. */
export const WORKFLOW_LINE = '// halley workflow\n'

const WORKFLOW = /^\/\/ halley bundle of class \S{1,256}\n\/\/ halley workflow\n/

export function isWorkflow(code: string): boolean {
  return WORKFLOW.test(code)
}

/** The limits that a class can lower. */
export const CLASS_LIMITS = ['instructions', 'memoryBytes', 'stateBytes'] as const

export type ClassLimits = { readonly [Name in (typeof CLASS_LIMITS)[number]]?: number }

const LIMITS =
  /^\/\/ halley bundle of class \S{1,256}\n\/\/ halley limits:((?: \w{1,16}=\d{1,10}){1,3})\n/

/** The second line of a class's bundle, if the class lowers any limit. */
export function limitsLine(limits: ClassLimits): string {
  const pairs = CLASS_LIMITS.flatMap((name) => (name in limits ? ` ${name}=${limits[name]}` : []))
  return pairs.length === 0 ? '' : `// halley limits:${pairs.join('')}\n`
}

/** Reads what `limitsLine` wrote. */
export function classLimitsOf(code: string): ClassLimits | undefined {
  const pairs = LIMITS.exec(code)?.[1]?.trim().split(' ')
  return (
    pairs &&
    Object.fromEntries(
      pairs.map((pair) => pair.split('=')).map(([name, value]) => [name, Number(value)])
    )
  )
}

/** Whether the code was bundled from several files, or compiled from a class. */
export function isBundle(code: string): boolean {
  return code.startsWith(BUNDLE)
}

/**
 * The name, as written, of the class that the code was compiled from. Undefined for any other code.
 */
export function classNameOf(code: string): string | undefined {
  return CLASS.exec(code)?.[1]
}

/**
 * The comment by which a bundle asks the sandbox for groups of globals, such as `intl`
 * (sandbox/src/web/globals.ts).
 */
export function globalsLine(groups: readonly string[]): string {
  return groups.length === 0 ? '' : `// halley globals: ${groups.join(' ')}\n`
}

/** Reads what `globalsLine` wrote. */
export function requestedGroups(code: string): string[] {
  return /^\/\/ halley globals: (.*)$/m.exec(code)?.[1]?.split(' ') ?? []
}

/** The methods of Uint8Array for base64 and hex, which are the group `uint8array`. */
export const BYTE_METHODS = /\b(?:to|from|setFrom)(?:Base64|Hex)\b/

/** Whether the code has `Intl`, and methods that follow a locale. */
export function hasIntl(code: string): boolean {
  return requestedGroups(code).includes('intl')
}

/** Whether the code is that of a class which reads other instances. */
export function hasReads(code: string): boolean {
  return requestedGroups(code).includes('reads')
}

/**
 * Begins a line that Halley adds to an object's log. The text says what has happened, and gives
 * advice after its last semicolon.
 */
export const WARNING_PREFIX = 'halley warning: '

/**
 * The comments at the end of a bundle that hold the bundler's warnings, so that every way to deploy
 * can report them.
 */
export function warningLines(warnings: readonly string[]): string {
  const lines = warnings.map((message) => `// ${WARNING_PREFIX}${message.replace(/\s+/g, ' ')}\n`)
  return [...new Set(lines)].sort().join('')
}

/**
 * The bundle without the comments about warnings and changes, which stand before its last line, the
 * source map. They do not affect what the code does.
 */
export function withoutWarnings(code: string): string {
  const lastLineAt = code.trimEnd().lastIndexOf('\n') + 1
  const lines = code.slice(0, lastLineAt).split('\n').slice(0, -1)
  while (/^\/\/ halley (?:warning|change): /.test(lines.at(-1) ?? '')) lines.pop()
  return [...lines, code.slice(lastLineAt)].join('\n')
}

export function warningsIn(code: string): string[] {
  return isBundle(code) ? (code.match(/(?<=^\/\/ halley warning: ).*$/gm) ?? []) : []
}
