import{A as t}from"./index-B-_4sSZ5.js";function u(e){t(()=>(document.title=`${e} · Clew`,()=>{document.title="Clew"}),[e])}export{u};
