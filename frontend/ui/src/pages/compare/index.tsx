export default function Page() {
  return null; // TO BE BUILT
}
