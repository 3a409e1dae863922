// Tells a deploy which files of a Vite build have the hash of their contents in their names, so
// that browsers may keep them for a year. Only the bundler knows: `shot-iPhone15.png` looks like a
// hash, and `Table-Bgiypenn.js` does not.
import { basename } from 'node:path'
import type { Rolldown } from 'vite'

/** In the output folder, with one path in each line. A deploy reads it, and does not publish it. */
export const HASHED_FILE = '.halley/hashed.txt'

export function hashedFilesOf(
  { assetFileNames: pattern }: Rolldown.NormalizedOutputOptions,
  bundle: Rolldown.OutputBundle
): string[] {
  const isHashed = (output: Rolldown.OutputAsset | Rolldown.OutputChunk): boolean => {
    // The preliminary name has a placeholder for the hash.
    if (output.type === 'chunk') return output.preliminaryFileName !== output.fileName
    if (typeof pattern !== 'string' || !pattern.includes('[hash')) return false
    // An asset whose plugin has chosen its path, such as index.html, does not follow the pattern.
    // One that does lies in the pattern's folder, and its file name differs from its original
    // `names`.
    const { names, fileName } = output
    const hasPatternsFolder = fileName.startsWith(pattern.slice(0, pattern.indexOf('[')))
    return (
      hasPatternsFolder &&
      names.length > 0 &&
      names.every((name) => basename(name) !== basename(fileName))
    )
  }
  return Object.values(bundle).flatMap((output) => (isHashed(output) ? output.fileName : []))
}
