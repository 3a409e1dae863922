// Tells the type of an attachment from its first bytes, as ntfy does. Types that a browser would
// run, such as HTML and SVG, count as text.
import { isUtf8 } from 'node:buffer'

const SIGNATURES: readonly (readonly [start: RegExp, type: string, extension: string])[] = [
  [/^\xff\xd8\xff/, 'image/jpeg', '.jpg'],
  [/^\x89PNG\r\n/, 'image/png', '.png'],
  [/^GIF8[79]a/, 'image/gif', '.gif'],
  [/^RIFF.{4}WEBP/s, 'image/webp', '.webp'],
  [/^RIFF.{4}WAVE/s, 'audio/wav', '.wav'],
  [/^.{4}ftypavi[fs]/s, 'image/avif', '.avif'],
  [/^.{4}ftyphei[cx]/s, 'image/heic', '.heic'],
  [/^.{4}ftypM4A /s, 'audio/x-m4a', '.m4a'],
  [/^.{4}ftypqt {2}/s, 'video/quicktime', '.mov'],
  [/^.{4}ftyp(iso|mp4|avc1)/s, 'video/mp4', '.mp4'],
  [/^.E\xdf\xa3.{0,60}webm/s, 'video/webm', '.webm'],
  [/^(ID3[^ -~]|\xff[\xfb\xf3\xf2])/, 'audio/mpeg', '.mp3'],
  [/^OggS[^ -~]/, 'audio/ogg', '.ogg'],
  [/^%PDF-/, 'application/pdf', '.pdf'],
  [/^PK\cC\cD/, 'application/zip', '.zip'],
  [/^[^ -~]\x8b[\b]/, 'application/gzip', '.gz']
]

/** The number of bytes at a file's start from which its type is detected. */
export const SNIFFED_BYTES = 4_096

export function fileTypeOf(
  bytes: Buffer,
  name: string
): { readonly type: string; readonly extension: string } {
  // Android installs a package only if it has this type, and its bytes are those of any ZIP file.
  if (/\.apk$/i.test(name))
    return { type: 'application/vnd.android.package-archive', extension: '.apk' }
  const start = bytes.subarray(0, SNIFFED_BYTES)
  const found = SIGNATURES.find(([signature]) => signature.test(start.toString('latin1')))
  if (found !== undefined) return { type: found[1], extension: found[2] }
  // The last character may be cut off.
  const ends = start.length < SNIFFED_BYTES ? [0] : [0, 1, 2, 3]
  const isText =
    !start.includes(0) && ends.some((cut) => isUtf8(start.subarray(0, start.length - cut)))
  return isText
    ? { type: 'text/plain; charset=utf-8', extension: '.txt' }
    : { type: 'application/octet-stream', extension: '.bin' }
}
