import{A as t}from"./index-B1rfF1z3.js";function u(e){t(()=>(document.title=`${e} · Clew`,()=>{document.title="Clew"}),[e])}export{u};
