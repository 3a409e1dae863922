// Checks that comments and pages describe today's product. Only the code that opens old data, its
// tests, and the pages on upgrading may name an earlier release.
import { COMMENT } from './documents.ts'
import type { Complaint } from './packages.ts'

const MAY_NAME =
  /(?:^|\/)(?:old-data|released)\/|^test\/releases\/upgrade\/|^CHANGELOG\.md$|\/upgrading\.md$/

const VERSION = /(?<![\w.])0\.([1-9]\d*)\.0(?!\.?\d)/g
/** Other names of an earlier release: that of its rules for workflows, or its commit. */
const RULES_OR_COMMIT =
  /\b0\.\d rules|\brules (?:of )?0\.\d|\b(?:2a835b8|e101958|687cd01b|be430ab1|f6bb5149|3c16245f|ec452fce|a33835a3|bbe72deb|1812450b)/

/** @param version this release */
export function checkHistory(path: string, text: string, version: string): Complaint[] {
  if (MAY_NAME.test(path)) return []
  const minor = Number(version.split('.')[1])
  return text.split('\n').flatMap((content, at) => {
    const prose = path.endsWith('.md') ? content : (COMMENT.exec(content)?.[0] ?? '')
    const earlier = prose.matchAll(VERSION).find(([, other]) => Number(other) < minor)
    const [name] = earlier ?? RULES_OR_COMMIT.exec(prose) ?? []
    if (name === undefined) return []
    const instead = 'say what is so today, or move it to a folder `old-data` or to the changelog'
    return [{ path, line: at + 1, rule: 'history', found: `names the release ${name}`, instead }]
  })
}
