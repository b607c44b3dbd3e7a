/**
 * The media types of common extensions. The AWS CLI also reads its host's table; this one is fixed,
 * so that all workers and gateways agree. Pure.
 * @module
 */

/** Each entry is `extension=subtype`, or one word for both. */
const BY_KIND = {
  application: `json xml pdf zip wasm yaml yml=yaml toml sql rtf gz=gzip zst=zstd bz2=x-bzip2 xz=x-xz
    7z=x-7z-compressed tar=x-tar jar=java-archive sh=x-sh ps=postscript h5=x-hdf5 nc=x-netcdf
    parquet=vnd.apache.parquet geojson=geo+json jsonld=ld+json webmanifest=manifest+json
    xhtml=xhtml+xml atom=atom+xml epub=epub+zip m3u8=vnd.apple.mpegurl mpd=dash+xml
    doc=msword xls=vnd.ms-excel ppt=vnd.ms-powerpoint
    docx=vnd.openxmlformats-officedocument.wordprocessingml.document
    xlsx=vnd.openxmlformats-officedocument.spreadsheetml.sheet
    pptx=vnd.openxmlformats-officedocument.presentationml.presentation`,
  audio: "aac flac ogg opus=ogg mp3=mpeg m4a=mp4 wav=x-wav",
  font: "otf ttf woff woff2",
  image:
    "avif bmp gif heic jpeg jpg=jpeg png tiff tif=tiff webp svg=svg+xml ico=vnd.microsoft.icon",
  text: `css csv html htm=html vtt txt=plain md=markdown js=javascript mjs=javascript py=x-python
    ics=calendar tsv=tab-separated-values`,
  video: "mp4 mpeg mpg=mpeg webm mov=quicktime avi=x-msvideo mkv=x-matroska",
};

const TYPES = new Map(
  Object.entries(BY_KIND).flatMap(([kind, entries]) =>
    entries.split(/\s+/).map((entry) => {
      const [extension, subtype = extension] = entry.split("=");
      return [extension, `${kind}/${subtype}`] as const;
    }),
  ),
);

/** The `content-type` of a path; no header for an unknown extension. */
export function typeByExtension(path: string): ReadonlyMap<string, string> {
  const type = TYPES.get(/[^/]\.(\w+)$/.exec(path)?.[1]?.toLowerCase());
  return new Map(type === undefined ? [] : [["content-type", type]]);
}
