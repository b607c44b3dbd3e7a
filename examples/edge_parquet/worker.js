// Sums a column of a Parquet file: /sales.parquet?sum=price. It reads the footer and that column.
import { connect, EdgeError, openFile } from "@rockpool/edge";
import { parquetMetadataAsync, parquetReadObjects, parquetSchema } from "hyparquet";

/** What hyparquet reads first. It comes with the file's status, which saves a round trip. */
const FOOTER_BYTES = 512 * 1024;

async function sumOf(rockpool, path, column) {
  const file = await openFile(rockpool, path, { tailBytes: FOOTER_BYTES });
  const metadata = await parquetMetadataAsync(file);
  const names = parquetSchema(metadata).children.map(({ element }) => element.name);
  if (!names.includes(column))
    return new Response(`Add ?sum= and one of: ${names.join(", ")}\n`, { status: 400 });
  const rows = await parquetReadObjects({ file, metadata, columns: [column] });
  const sum = rows.reduce((total, row) => total + Number(row[column]), 0);
  return Response.json({ rows: rows.length, sum });
}

export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url);
    const masters = env.ROCKPOOL_MASTERS.split(",");
    const rockpool = connect({ masters, token: env.ROCKPOOL_TOKEN });
    try {
      return await sumOf(rockpool, env.ROCKPOOL_ROOT + pathname, searchParams.get("sum"));
    } catch (error) {
      if (!(error instanceof EdgeError) || error.status !== "NOT_FOUND") throw error;
      return new Response("Not found\n", { status: 404 });
    } finally {
      rockpool.close();
    }
  },
};
