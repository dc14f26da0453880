// The field that chooses a cover: a stored picture, a new upload, or a web address.

import { api, errorText } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { isOwner } from "../../lib/session.js";
import { button } from "../../lib/ui.js";
import { filePath, isPicture } from "./upload.js";

const ADDRESS = "address";
/** The node enforces this limit. Checking it here saves an upload that would fail. */
const COVER_BYTES_MAX = 2 << 20;

/**
 * Stores a picture under a name that no other file has, because other mounts may use those files.
 * @param {File} file
 */
async function upload(file) {
  if (!isPicture(file.name)) throw new Error("A cover must be a PNG, JPEG or WebP file.");
  if (file.size > COVER_BYTES_MAX)
    throw new Error("The picture is larger than 2 MiB. Save it as a JPEG, or make it smaller.");
  const taken = (await api.all("files")).map(stored => stored.name);
  // A stored file's name has no commas, because commas separate fallbacks.
  const wanted = file.name.replaceAll(",", "");
  let name = wanted;
  for (let number = 2; taken.includes(name); number++) name = wanted.replace(/\.\w+$/, ` ${number}$&`);
  return (await api.put(filePath(name), file)).name;
}

/**
 * The value is `file:NAME`, a URL, or null.
 * @param {Api.FileInfo[]} files
 * @param {string} hint
 */
export function coverField(files, hint) {
  const names = files.map(file => file.name).filter(isPicture);
  const choice = select("cover", []);
  const address = input("cover_address", {
    inputmode: "url",
    placeholder: "https://example.org/cover.jpg",
    "aria-label": "Web address of the picture",
  });
  const chooser = h("input", { type: "file", accept: ".png,.jpg,.jpeg,.webp", hidden: true });
  const result = h("span", { class: "small", role: "status" });
  const showAddress = () => {
    address.hidden = choice.value !== ADDRESS;
  };
  /** @param {string | null | undefined} value */
  function write(value) {
    const name = value?.startsWith("file:") ? value.slice("file:".length) : "";
    if (name && !names.includes(name)) names.push(name);
    const choices = [["", "None"], ...names.map(file => [`file:${file}`, file]), [ADDRESS, "A web address…"]];
    fill(choice, [...select("cover", choices).options]);
    choice.value = value && !name ? ADDRESS : (value ?? "");
    address.value = name ? "" : (value ?? "");
    showAddress();
  }
  choice.addEventListener("change", showAddress);
  chooser.addEventListener("change", async () => {
    const file = chooser.files?.[0];
    if (!file) return;
    setText(result, "Uploading…");
    // The form cannot be saved until the picture has arrived.
    choice.setCustomValidity("Wait until the picture is uploaded.");
    try {
      write(`file:${await upload(file)}`);
      setText(result, "Uploaded.");
    } catch (error) {
      setText(result, errorText(error));
    }
    choice.setCustomValidity("");
    chooser.value = "";
  });
  write(null);
  const element = field("Cover", choice, { hint: isOwner() ? hint : `${hint} An owner can upload more pictures.` });
  choice.after(
    address,
    isOwner()
      ? h(
          "div",
          { class: "row" },
          button("Upload a picture", () => chooser.click(), { small: true, icon: "upload" }),
          result,
          chooser,
        )
      : "",
  );
  return { element, write, read: () => (choice.value === ADDRESS ? address.value.trim() : choice.value) || null };
}
